"""The forms in which this program is given out: its installation, its wheel and the add-on."""
