#!/bin/sh
# The unit has changed. Nothing is started: the operator decides when a node restarts.
set -e
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
fi
