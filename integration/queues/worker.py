"""A share consumer that prints the jobs that it accepts. It releases each tenth job once, and rejects "broken"."""

import json
import signal
import sys
import threading

from confluent_kafka import AcknowledgeType, ShareConsumer


def main(topic: str, config: dict[str, str]) -> None:
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    with ShareConsumer({**config, "share.acknowledgement.mode": "explicit"}) as consumer:
        consumer.subscribe([topic])
        while not stopped.is_set():
            for message in consumer.poll(0.2):
                if message.error():
                    sys.exit(str(message.error()))
                job = message.value().decode()
                if job == "broken":
                    consumer.acknowledge(message, AcknowledgeType.REJECT)
                elif message.offset() % 10 == 0 and message.delivery_count() == 1:
                    consumer.acknowledge(message, AcknowledgeType.RELEASE)
                else:
                    print(job, flush=True)
                    consumer.acknowledge(message, AcknowledgeType.ACCEPT)
            consumer.commit_sync()


if __name__ == "__main__":
    main(sys.argv[1], json.loads(sys.argv[2]))
