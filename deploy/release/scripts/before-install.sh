#!/bin/sh
# The user outlives the package, as the data that it owns do.
set -e
getent group chronik >/dev/null || groupadd --system chronik
getent passwd chronik >/dev/null || useradd --system --gid chronik --home-dir /var/lib/chronik --shell /usr/sbin/nologin chronik
