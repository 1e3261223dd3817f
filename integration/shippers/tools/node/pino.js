// Writes the number of lines in the first argument to the standard output, for pino-elasticsearch.
const logger = require('pino')()

for (let n = 0; n < Number(process.argv[2]); n++) logger.info({ n }, 'shipped by pino')
