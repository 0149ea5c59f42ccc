#!/bin/sh
echo "asking the registry" >&2
sleep 60
