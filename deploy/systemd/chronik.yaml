# The keys are the flags of `chronik serve`: see `man chronik`. A change counts from the next start.
# As it stands, this is a cluster of one for clients on this machine, at 127.0.0.1:9092.
data-dir: /var/lib/chronik
watchdog: 1s

# For clients on other machines. Without authentication, any client that reaches a port can do anything.
#kafka-listen: 0.0.0.0:9092
#kafka-advertise: n1.example.org:9092

# For a cluster of three, with the two lines above, and before the first start: a node that has run alone stays a cluster of its own.
#bootstrap-expect: 3
#join: [n1.example.org:7946, n2.example.org:7946, n3.example.org:7946]
#peer-listen: 0.0.0.0:9093
#peer-advertise: n1.example.org:9093
#gossip-listen: 0.0.0.0:7946
#gossip-advertise: n1.example.org:7946
# The same on all nodes: head -c 32 /dev/urandom | base64
#gossip-key: KEY

# Kafka's broker configs, by their Kafka names.
#set: {default.replication.factor: 3}
