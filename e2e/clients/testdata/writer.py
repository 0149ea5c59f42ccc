"""Inserts ten rows a second on whichever server is the primary, and prints each committed one."""
import itertools
import sys
import time

import psycopg2

connection = None
for n in itertools.count():
    try:
        if connection is None:
            connection = psycopg2.connect(sys.argv[1], target_session_attrs="read-write", connect_timeout=2)
            connection.autocommit = True
            connection.cursor().execute("CREATE TABLE IF NOT EXISTS writes (n int PRIMARY KEY)")
        connection.cursor().execute("INSERT INTO writes VALUES (%s)", [n])
        print("committed", n, time.time_ns(), flush=True)
    except psycopg2.Error as error:
        print("failed", n, " ".join(str(error).split()), flush=True)
        connection = None
    time.sleep(0.1)
