// kafkajs as a transactor (see transactors_test.go): BOOTSTRAP ID.
'use strict'

const fs = require('fs')
const readline = require('readline')
const { Kafka, logLevel } = require('kafkajs')

const [bootstrap, id] = process.argv.slice(2)
const login = JSON.parse(process.env.CHRONIK_TEST_LOGIN || 'null')
const security = login && {
  ssl: { ca: [fs.readFileSync(login.CA)] },
  sasl: { mechanism: 'scram-sha-512', username: login.User, password: login.Password },
}
const kafka = new Kafka({ brokers: [bootstrap], connectionTimeout: 10000, logLevel: logLevel.ERROR, ...security })
const producers = {}
const open = {}

// take gives the group's next records to use, and stays a member until that is done.
async function take(groupId, topic, count, use) {
  const consumer = kafka.consumer({ groupId, readUncommitted: false, maxWaitTimeInMs: 50 })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  const records = []
  await new Promise((resolve, reject) => {
    const eachMessage = async ({ message }) => records.push(message) >= count && resolve()
    consumer.run({ autoCommit: false, eachMessage }).catch(reject)
  })
  return use(records.slice(0, count)).finally(() => consumer.disconnect())
}

const commands = {
  async init(name) {
    producers[name] = kafka.producer({ transactionalId: id, idempotent: true, maxInFlightRequests: 1 })
    await producers[name].connect()
  },
  async write(name, value, ...topics) {
    open[name] = await producers[name].transaction()
    for (const topic of topics) await open[name].send({ topic, messages: [{ value }] })
  },
  copy: (name, from, to, count) =>
    take(id, from, Number(count), async (records) => {
      open[name] = await producers[name].transaction()
      await open[name].send({ topic: to, messages: records.map((r) => ({ value: String(r.value).toUpperCase() })) })
      const offset = String(Number(records.at(-1).offset) + 1)
      await open[name].sendOffsets({ consumerGroupId: id, topics: [{ topic: from, partitions: [{ partition: 0, offset }] }] })
    }),
  commit: (name) => open[name].commit(),
  abort: (name) => open[name].abort(),
  read: (topic, count) => take(`${id}-reader`, topic, Number(count), async (records) => records.map((r) => r.value).join(' ')),
}

async function main() {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [verb, ...args] = line.split(' ')
    console.log(await commands[verb](...args).then((said) => `ok ${said ?? ''}`, (e) => `error ${e.type} ${e}`))
  }
  process.exit()
}

main()
