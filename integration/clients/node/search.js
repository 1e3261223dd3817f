// The official clients of Elasticsearch and OpenSearch search a topic: CLIENT URL TOPIC RECORDS, one JSON line an
// operation. What the topic holds integration/search_test.go says.
'use strict'

const [library, node, topic, records] = process.argv.slice(2)
const total = Number(records)
const { Client, errors } = require(library)
const client = new Client({ node, compression: library.startsWith('@elastic') || 'gzip' })
const elastic = library.startsWith('@elastic')

// One takes a search's members beside the index and answers with the body; the other has them under body, both ways.
const request = (body, rest = {}) => ({ index: topic, ...rest, ...(elastic ? body : { body }) })
const answer = async (call) => (elastic ? call : (await call).body)

function check(holds, ...got) {
  if (!holds) throw new Error(`unexpected: ${JSON.stringify(got)}`)
}

async function refused(call, status, type) {
  try {
    await call
  } catch (e) {
    check(e instanceof errors.ResponseError && e.statusCode === status, String(e), e.statusCode)
    check(!type || e.message.includes(type), e.message)
    return
  }
  throw new Error(`not refused with ${status}`)
}

const level = { term: { level: 'error' } }

const operations = {
  async info() {
    const { version } = await answer(client.info())
    check(Number(version.number.split('.')[0]) >= 8, version)
    await answer(client.ping())
  },
  async exists() {
    check((await answer(client.indices.exists({ index: topic }))) === true)
    check((await answer(client.indices.exists({ index: 'nosuch' }))) === false)
  },
  async mapping() {
    const { properties } = (await answer(client.indices.getMapping({ index: topic })))[topic].mappings
    check(properties.level.type === 'keyword' && properties.user.properties.id.type === 'keyword', properties)
    const caps = await answer(client.fieldCaps({ index: topic, fields: '@timestamp' }))
    check(caps.fields['@timestamp'].date.searchable, caps)
  },
  async search() {
    const query = { bool: { must: [{ match: { msg: 'disk' } }], filter: [level] } }
    const { hits } = await answer(client.search(request({ query, size: 3, sort: [{ n: 'desc' }], track_total_hits: true })))
    check(hits.total.value === total / 4 && hits.hits.length === 3, hits)
    const [first] = hits.hits
    check(first._index === topic && first._source.n === total - 4 && first.sort[0] === total - 4 && first.fields._key[0] === `key-${total - 4}`, first)
  },
  async count() {
    const { count } = await answer(client.count(request({ query: level })))
    check(count === total / 4, count)
  },
  async aggregate() {
    const aggs = { levels: { terms: { field: 'level' }, aggs: { mean: { avg: { field: 'n' } } } } }
    const { aggregations } = await answer(client.search(request({ size: 0, aggs })))
    const [info, error] = aggregations.levels.buckets
    check(info.key === 'info' && info.doc_count === (total * 3) / 4 && error.mean.value === total / 2 - 2, aggregations)
  },
  async msearch() {
    const searches = [{}, { size: 0, query: level }, { index: 'nosuch' }, { size: 0 }]
    const { responses } = await answer(client.msearch({ index: topic, [elastic ? 'searches' : 'body']: searches }))
    check(responses[0].hits.total.value === total / 4 && responses[1].status === 404, responses)
  },
  async pages() { // through all records, in a snapshot, as search_after goes
    const seen = new Set()
    let after, snapshot
    for (;;) {
      const body = { size: 50, sort: [{ _timestamp: 'asc' }, { _offset: 'asc' }], ...(after && { search_after: after, max_offset: snapshot }) }
      const page = await answer(client.search(request(body)))
      if (page.hits.hits.length === 0) break
      page.hits.hits.forEach((hit) => seen.add(hit._id))
      after = page.hits.hits.at(-1).sort
      snapshot ??= page._chronik.snapshot
    }
    check(seen.size === total, seen.size)
  },
  async document() {
    const found = await answer(client.get({ index: topic, id: '0-0' }))
    check(found.found && found._source.level, found)
    await refused(client.get({ index: topic, id: '0-999999' }), 404)
  },
  async helpers() { // they ask for hits.hits._source alone
    const documents = await client.helpers.search(request({ query: level, size: 5 }))
    check(documents.length === 5 && documents[0].level === 'error', documents)
  },
  async health() {
    const { status } = await answer(client.cluster.health({ wait_for_status: 'yellow' }))
    check(status !== 'red', status)
    const rows = await answer(client.cat.indices({ index: topic, format: 'json' }))
    check(rows[0].index === topic && rows[0]['docs.count'] === String(total), rows)
  },
  async refusals() {
    await refused(client.search(request({ query: { more_like_this: {} } })), 400, 'parsing_exception')
    await refused(client.search({ index: 'nosuch' }), 404, 'index_not_found_exception')
    await refused(client.deleteByQuery(request({ query: level })), 405, 'topic erase')
  },
}

// A URL with a user and a password in it is for a node that demands them.
const host = node.replace(/\/\/.*@/, '//')
if (host !== node) {
  operations.keys = async () => {
    const me = await client.security.authenticate()
    check(me.username === 'alice' && me.authentication_type === 'realm', me)
    const key = await client.security.createApiKey({ name: 'node', expiration: '1d' })
    const other = new Client({ node: host, auth: { apiKey: { id: key.id, api_key: key.api_key } } })
    const it = await other.security.authenticate()
    check(it.username === 'alice' && it.api_key.id === key.id, it)
    check((await other.count({ index: topic })).count === total)
    check((await client.security.getApiKey({ owner: true })).api_keys.some((k) => k.id === key.id))
    check((await client.security.invalidateApiKey({ ids: [key.id] })).invalidated_api_keys.length === 1)
    await refused(other.count({ index: topic }), 401, 'security_exception')
    await other.close()
  }
}

async function main() {
  for (const [op, run] of Object.entries(operations)) {
    const began = Date.now()
    const out = { op, ok: true }
    try {
      await run()
    } catch (e) {
      console.error(e)
      Object.assign(out, { ok: false, error: String(e) })
    }
    console.log(JSON.stringify({ ...out, ms: Date.now() - began }))
  }
  await client.close()
}

main()
