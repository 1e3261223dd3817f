# Gives the nodes of docker-compose.yml the notification target "oncall", from a secret:
#
#   export CHRONIK_ONCALL_FILE=$PWD/targets/oncall.yaml
#   docker-compose -f deploy/compose/docker-compose.yml -f deploy/compose/notify.yml up -d
#
# The nodes do not run as root, so the file must be readable by all users; protect its directory instead. Give it the line
# "console-url: http://127.0.0.1:16092", because a node does not know the port that Docker publishes.
version: "3.7"

x-notify: &notify
  environment:
    CHRONIK_NOTIFY_TARGETS: /run/secrets
  secrets:
    - source: oncall
      target: oncall.yaml

services:
  node1: *notify
  node2: *notify
  node3: *notify

secrets:
  oncall:
    file: ${CHRONIK_ONCALL_FILE:?set it to the file of the target}
