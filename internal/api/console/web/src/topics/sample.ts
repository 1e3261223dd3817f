import { createTopic } from "../api/kafka";
import type { NewRecord } from "../api/types";
import { encodeText } from "../lib/bytes";
import { units } from "../lib/format";
import { produce } from "../records/ProduceDialog";

export const sampleTopic = "sample-logs";

const records = 3000;
const perRequest = 500;
const oneOf = (...words: string[]) => words[Math.floor(Math.random() * words.length)];

/** One log line of a shop. At two thirds of the hour, its payment provider has an outage. */
function line(n: number, now: number): NewRecord {
  const part = n / records;
  const outage = Math.exp(-(((part - 0.68) / 0.05) ** 2));
  const chance = Math.random();
  const event =
    chance < 0.02 + 0.6 * outage
      ? {
          level: "error",
          service: "billing",
          msg: oneOf("payment timeout, giving up", "connection refused by provider"),
        }
      : chance > 0.92
        ? {
            level: "warn",
            service: oneOf("billing", "shipping"),
            msg: oneOf("slow response, retrying", "stock is low"),
          }
        : {
            level: "info",
            service: oneOf("checkout", "checkout", "billing", "shipping", "mail"),
            msg: oneOf("order received", "payment accepted", "parcel handed over", "receipt sent"),
          };
  const ms = Math.round(event.level === "error" ? 5000 + Math.random() * 90 : 4 + Math.random() ** 3 * 400);
  return {
    timestamp: Math.round(now - units.h * (1 - part - (Math.sin(part * 4 * Math.PI) / 40) * (1 - part))),
    key: encodeText(`order-${1000 + Math.floor(n / 4 + Math.random() * 6)}`),
    value: encodeText(JSON.stringify({ ...event, region: oneOf("eu-west", "eu-west", "us-east", "ap-south"), ms })),
    headers: [],
  };
}

export async function loadSample() {
  await createTopic(sampleTopic, 1, -1, { "search.enable": "true" });
  const now = Date.now();
  for (let from = 0; from < records; from += perRequest) {
    await produce(sampleTopic, {
      partition: 0,
      records: Array.from({ length: perRequest }, (_, n) => line(from + n, now)),
    });
  }
}
