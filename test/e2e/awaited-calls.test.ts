/** An awaited SDK or Streams call keeps the process alive until the call completes, even if nothing else does. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { openKafkaSource } from '../processes/kafka-source.ts'
import { fastResolveFlag } from '../tuning/node-flags.ts'
import { sample } from '../sample.ts'

const entry = (directory: string): string =>
  new URL(`../../src/${directory}/index.ts`, import.meta.url).href
const tempDir = mkdtempSync(join(tmpdir(), 'sluice-awaited-'))
const source = await openKafkaSource('copied')
let running: TestCluster
let client: Client
let ticking: NodeJS.Timeout

beforeAll(async () => {
  // On a busy host the broker could miss heartbeats and be fenced, and the programs would print warnings.
  const settings = {
    'broker.session.timeout.ms': 600_000,
    'controller.quorum.fetch.timeout.ms': 10_000,
  }
  running = await TestCluster.start({ brokers: 1, ports: 'auto', settings })
  client = new Client({ bootstrap: running.bootstrap })
  for (const name of ['ticks', 'empty', 'written']) {
    await client.admin.createTopic(name, { partitions: 1 })
  }
  const producer = client.producer()
  // The interval is long enough for a program with an empty event loop to exit before the next record.
  ticking = setInterval(() => {
    producer.send('ticks', { key: 'tick', value: 'tick' }).catch(() => undefined) // the last send fails at shutdown
  }, 500)
})

afterAll(async () => {
  clearInterval(ticking)
  await client.close()
  await running.close()
  await source[Symbol.asyncDispose]()
  rmSync(tempDir, { recursive: true })
})

const app = `const text = (name) => topic(name, { key: serde.string, value: serde.string })
const builder = new StreamsBuilder()
const ticks = builder.stream(text('ticks'))
const counts = ticks.groupByKey().count({ store: 'counts' })
const places = builder.globalTable(text('empty'))
ticks.leftJoin(places, (tick) => tick, { key: (tick) => tick }).to(text('written'))
const app = new StreamsApp(client, builder.build(), { applicationId: 'NAME' })
`

/** Each program ends with the awaited call under test. */
const programs: Readonly<Record<string, string>> = {
  'producer.send': `await client.producer().send('written', { value: '1' })`,
  'producer.sendMany': `await client.producer().sendMany('written', [{ value: '1' }])`,
  'producer.flush': `const producer = client.producer({ lingerMs: 300 })
    void producer.send('written', { value: '1' })
    await producer.flush()`,
  'producer.close': `const producer = client.producer({ lingerMs: 300 })
    void producer.send('written', { value: '1' })
    await producer.close()`,
  'producer.transaction': `const producer = client.producer({ transactionalId: 'NAME' })
    await producer.transaction(async (tx) => tx.send('written', { value: '1' }))`,
  'consumer.subscribe': `await client.consumer().subscribe('ticks').next()`,
  'consumer.batches': `await client.consumer().batches('ticks').next()`,
  'subscribe in a group': `await client.consumer({ group: 'NAME' }).subscribe('ticks').next()`,
  'batches in a group': `await client.consumer({ group: 'NAME' }).batches('ticks').next()`,
  'consumer.run': `const stop = new AbortController()
    await client.consumer({ group: 'NAME' }).run('ticks', () => stop.abort(), { signal: stop.signal })`,
  'consumer.run, in transactions': `const stop = new AbortController()
    const transaction = client.producer({ transactionalId: 'NAME' })
    const options = { signal: stop.signal, transaction }
    await client.consumer({ group: 'NAME' }).run('ticks', () => stop.abort(), options)`,
  'consumer.commit and close': `const consumer = client.consumer({ group: 'NAME' })
    const records = consumer.subscribe('ticks')
    const { value } = await records.next()
    value.done()
    await consumer.commit()
    await consumer.close()`,
  'queue.run': `const queue = client.queue('ticks', { group: 'NAME', from: 'latest' })
    await queue.run(() => queue.close())`,
  'jobs and queue limits': `await client.admin.createTopic('NAME', { partitions: 1 })
    const [{ queues }, group] = [client.admin, { group: 'NAME' }]
    const send = async () => (await client.producer().send('NAME', { value: '1' })).id
    const done = await send()
    const queue = client.queue('NAME', group)
    await queue.run(() => void queue.close(), { results: true })
    await queues.waitForResult('NAME', done, group)
    await queues.pause('NAME')
    const id = await send()
    await queues.getJob('NAME', id, group)
    await queues.listJobs('NAME', { ...group, state: 'waiting' })
    await queues.cancelJob('NAME', id, group)
    await queues.purge('NAME', group)`,
  'a job queue': `const jobs = await client.jobs('NAME', { results: true })
    const job = await jobs.add(1, { uniqueId: 'a', delayMs: 60_000 })
    await job.retry()
    await jobs.add(2)
    await jobs.counts()
    await jobs.purge()`,
  'queues.retryJob': `for (const name of ['NAME', 'NAME.dead']) await client.admin.createTopic(name, { partitions: 1 })
    const [{ queues }, group] = [client.admin, { group: 'NAME' }]
    const { id } = await client.producer().send('NAME', { value: '1' })
    const quiet = new Client({ bootstrap, logger: { debug() {}, info() {}, warn() {}, error() {} } })
    const queue = quiet.queue('NAME', group)
    await queue.run(() => { void queue.close(); throw new Error('bad') }, { retry: { attempts: 1 }, deadLetter: 'NAME.dead' })
    const states = [(await queues.retryJob('NAME', id, group)).state, (await queues.getJob('NAME', id, group)).state]
    if (states.join() !== 'dead,waiting') throw new Error(states.join())`,
  'scheduled records, schemas and mirrors': `await client.admin.createTopic('NAME')
    const notes = topic('NAME', { value: serde.avro('string') })
    const { scheduleId } = await client.producer().send(notes, { value: '1', delayMs: 60_000 })
    await client.admin.scheduled.cancel(scheduleId)
    await client.admin.mirrors.list()`,
  'dead letters': `await client.admin.createTopic('NAME')
    await client.producer().sendMany('NAME', ['bad', 'bad', 'last'].map((value) => ({ value })))
    const stop = new AbortController()
    const fail = ({ offset }) => { if (offset < 2) throw new Error('bad'); stop.abort() }
    const quiet = new Client({ bootstrap, logger: { debug() {}, info() {}, warn() {}, error() {} } })
    const options = { retry: { attempts: 1 }, deadLetter: 'NAME.failed', signal: stop.signal }
    await client.admin.createTopic('NAME.failed')
    await quiet.consumer({ group: 'NAME', from: 'earliest' }).run('NAME', fail, options)
    const { records } = await client.admin.deadLetters.list('NAME.failed')
    await client.admin.deadLetters.retry('NAME.failed', { ids: [records[0].id] })
    await client.admin.deadLetters.delete('NAME.failed')`,
  'mirrors.promote': `await client.admin.mirrors.start({ from: '${source.address}', topics: 'copied' })
    await client.admin.mirrors.promote()`,
  'client.close': `void client.producer({ lingerMs: 300 }).send('written', { value: '1' })
    await client.close()`,
  'topic administration': `await client.admin.createTopic('NAME')
    await client.admin.listTopics()
    await client.admin.describeTopic('NAME')
    await client.admin.createPartitions('NAME', 2)
    await client.admin.listOffsets('NAME', { type: 'latest' })
    await client.admin.deleteTopic('NAME')`,
  'cluster administration': `await client.admin.describeCluster()
    await client.admin.describeQuorum()
    await client.admin.groups.list()
    await client.admin.transactions.list()`,
  'app.start': `${app}await app.start()`,
  'app.finished': `${app.replace('const app', 'ticks.foreach(() => void app.close())\nconst app')}await app.start()
    await app.finished`,
  'app.close': `${app}await app.start()
    await app.close()`,
  'app.store': `${app}await app.start()
    await app.store(counts).get('tick')
    await app.store(places).get('nowhere')
    await app.store('counts').all()`,
}

/** The SDK warns when it retries after a timeout. A busy host causes that, because a metadata request gets only 2 s. */
const slowResponseWarning =
  /^\(node:\d+\) SluiceWarning: .*(did not respond in time|is not responding).*\n(\(Use `node --trace-warnings .*\n)?/gm

test.concurrent.each(sample(Object.entries(programs), 2))('%s', async (call, lines) => {
  const name = call.replaceAll(/\W+/g, '-')
  const file = join(tempDir, `${name}.mts`)
  writeFileSync(
    file,
    `import { Client } from '${entry('app/sdk')}'
    import { serde, StreamsApp, StreamsBuilder, topic } from '${entry('features/streams/sdk')}'
    const bootstrap = '${running.bootstrap}'
    const client = new Client({ bootstrap, connectTimeoutMs: 60_000 })
    ${lines.replaceAll('NAME', name)}
    console.log('came')
    process.exit()`,
  )
  const program = spawn(process.execPath, [fastResolveFlag, file], {
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 60_000,
    killSignal: 'SIGKILL',
  })
  const [out, stderr] = await Promise.all([text(program.stdout), text(program.stderr)])
  if (program.exitCode === null) await once(program, 'close')
  const { exitCode } = program
  const error = stderr.replaceAll(slowResponseWarning, '')
  expect({ out, error, exitCode }).toEqual({ out: 'came\n', error: '', exitCode: 0 })
})
