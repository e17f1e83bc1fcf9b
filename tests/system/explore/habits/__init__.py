"""The habits of programs that write logs, through the events that they must not notice."""
