// Usage: winston.js URL LINES. Runs until it is killed.
const winston = require('winston')
const { ElasticsearchTransport } = require('winston-elasticsearch')

const transport = new ElasticsearchTransport({ clientOpts: { node: process.argv[2] } })
for (const event of ['error', 'warning']) transport.on(event, (error) => console.error(event, error))
const logger = winston.createLogger({ transports: [transport] })
for (let n = 0; n < Number(process.argv[3]); n++) logger.info('shipped by winston', { n })
setInterval(() => {}, 1000)
