#!/bin/sh
# dpkg says "remove" and rpm "0" when the package goes. An upgrade leaves the node running.
set -e
case "$1" in remove | 0)
  if [ -d /run/systemd/system ]; then
    systemctl stop chronik.service
  fi
  if command -v systemctl >/dev/null; then
    systemctl --no-reload disable chronik.service || true
  fi
  ;;
esac
