"""Reading commands and library followers, stopped while events change their logs."""
