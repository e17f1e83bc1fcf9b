"""The location of the sources."""

from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[3]
