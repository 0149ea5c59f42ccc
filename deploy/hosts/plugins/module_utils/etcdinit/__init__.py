"""The code that the role's modules share. It runs on the hosts, with Python 3.6 or later and its standard library."""
