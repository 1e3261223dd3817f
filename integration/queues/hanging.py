"""A share consumer that hangs in the first delivery of the job "hangs". It prints each job as JOB:DELIVERY."""

import json
import sys
import time

from confluent_kafka import ShareConsumer


def main(topic: str, config: dict[str, str]) -> None:
    with ShareConsumer({**config, "max.poll.records": 1}) as consumer:
        consumer.subscribe([topic])
        while True:
            for message in consumer.poll(0.2):
                job = f"{message.value().decode()}:{message.delivery_count()}"
                print(job, flush=True)
                if job == "hangs:1":
                    time.sleep(600)


if __name__ == "__main__":
    main(sys.argv[1], json.loads(sys.argv[2]))
