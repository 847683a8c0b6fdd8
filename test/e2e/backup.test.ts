/**
 * Tiered storage and `sluice backup` on a real node, with a directory as the object store. Kafka clients read remote
 * data, and the commands list and restore backups.
 */
// @module-tag release
import { mkdtemp, readdir, rm, truncate } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, serde, topic } from '../../src/app/sdk/index.ts'
import { until } from '../chaos/until.ts'
import { type CommandResult, sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { runShellLine } from '../processes/shell-line.ts'
import { shellLinesOf } from '../snippets.ts'

let directory: string
let url: string
let running: TemporaryCluster

const cli = async (...args: readonly string[]): Promise<CommandResult> =>
  sluice([...args, '--bootstrap', running.bootstrap])

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'sluice-store-'))
  url = pathToFileURL(directory).href
  const shortIntervals = [
    'remote.log.manager.task.interval.ms=50',
    'remote.log.upload.interval.ms=50',
  ]
  const small = ['offsets.topic.num.partitions=1', 'transaction.state.log.num.partitions=1']
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [`remote.log.storage.url=${url}`, ...shortIntervals, ...small],
  })
})

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  await rm(directory, { recursive: true, force: true })
})

/** Consumes committed records with KafkaJS up to the value `last`, and returns their values. */
async function readByKafka(kafka: Kafka, name: string): Promise<readonly string[]> {
  const consumer = kafka.consumer({ groupId: `reader of ${name}`, maxWaitTimeInMs: 100 })
  const values: string[] = []
  await consumer.subscribe({ topic: name, fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ message }) => {
      values.push(String(message.value))
      return Promise.resolve()
    },
  })
  await until('KafkaJS has read all records', 60_000, async () =>
    Promise.resolve(values.includes('last') || undefined),
  )
  await consumer.disconnect()
  return values
}

test('a Kafka client reads committed records from tiered storage, and from a topic restored after deletion', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const config = ['--config', 'remote.storage.enable=true', '--config', 'local.retention.bytes=0']
  config.push('--config', 'leader.replication.throttled.replicas=0:1')
  expect(await cli('topic', 'create', 'orders', '--partitions', '1', ...config)).toMatchObject({
    status: 0,
    stderr: '',
  })
  const producer = client.producer({ transactionalId: 'till' })
  await producer.transaction(async (kept) => kept.send('orders', { value: 'first' }))
  const aborting = producer.transaction(async (aborted) => {
    await aborted.send('orders', { value: 'aborted' })
    throw new Error('abort')
  })
  await expect(aborting).rejects.toThrow('abort')
  await producer.transaction(async (kept) => kept.send('orders', { value: 'last' }))
  await client.admin.groups.resetOffsets('billing', { offset: 2 }, { topic: 'orders' })
  await until('the broker has deleted its records', 60_000, async () => {
    const [log] = (await client.admin.describeLogDirs(1, { topics: ['orders'] })).flatMap(
      ({ logs }) => logs,
    )
    return (log?.bytes === 0 && log.endOffset === 6) || undefined
  })
  const kafka = new Kafka({ brokers: running.bootstrap.split(','), logLevel: logLevel.NOTHING })
  expect(await readByKafka(kafka, 'orders')).toEqual(['first', 'last'])
  expect((await cli('doctor')).stdout).toMatch(
    /has \d+ bytes of records; the upload backlog is 0 bytes/,
  )
  expect((await sluice(['backup', 'list', '--store', url])).stdout).toMatch(
    /orders .* 1 +6 +\d+ bytes +\d+ s ago/,
  )

  await client.admin.deleteTopic('orders')
  expect(await cli('backup', 'restore', 'orders', '--store', url, '--set-aside')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining('Nothing of orders is set aside') as unknown,
  })
  expect(await cli('backup', 'restore', 'orders', '--store', url, '--as', 'again')).toMatchObject({
    status: 0,
    stdout:
      'Topic again restored: 6 offsets in 1 partition, and the committed offsets of billing. Skipped settings that refer to brokers of the old cluster: leader.replication.throttled.replicas.\n',
  })
  await client.producer().send('again', { value: 'new' })
  expect((await readByKafka(kafka, 'again')).slice(0, 2)).toEqual(['first', 'last'])
  expect(await cli('backup', 'restore', 'orders', '--store', url, '--as', 'again')).toMatchObject({
    status: 1,
    stderr: expect.stringContaining(
      'Topic again exists, and a restore never overwrites a topic',
    ) as unknown,
  })
})

test('list and restore report partitions without a backup, and restore says which topic of that name it chose', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const createBackedUp = async (): Promise<string> => {
    await client.admin.createTopic('halved', {
      partitions: 2,
      config: { 'remote.storage.enable': 'true' },
    })
    const { id } = await client.admin.describeTopic('halved')
    return until('both partitions have a manifest', 60_000, async () => {
      const keys = await readdir(directory, { recursive: true }).catch(() => [])
      return keys.filter((key) => key.includes(id) && key.endsWith('manifest.json')).toSorted()[1]
    })
  }
  const second = await createBackedUp()
  await client.admin.deleteTopic('halved')
  await createBackedUp()
  await rm(join(directory, second))
  expect((await sluice(['backup', 'list', '--store', url])).stdout).toMatch(
    /halved .*no backup of partition 1/,
  )
  const { stderr } = await cli('backup', 'restore', 'halved', '--store', url, '--as', 'half')
  expect(stderr).toContain('These partitions have no backup and are empty: half-1.')
  expect(stderr).toMatch(/several topics named halved\. Restored .*, which was deleted/)
})

test('list shows the age of the newest records, however recently they were uploaded', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  await client.admin.createTopic('behind', {
    partitions: 2,
    config: { 'remote.storage.enable': 'true' },
  })
  const times = [5, 3].map((hours) => Date.now() - hours * 3_600_000)
  for (const [partition, timestampMs] of times.entries())
    await client.producer().send('behind', { value: 'old', partition, timestampMs })
  const list = async (...flags: readonly string[]): Promise<string> =>
    (await sluice(['backup', 'list', '--store', url, ...flags])).stdout
  const table = await until(
    'the store has both records',
    60_000,
    async () => /behind .* 2 +2 .*/.exec(await list())?.[0],
  )
  expect(table).toMatch(/ s ago +3 hours to 5 hours ago/)
  expect(await list('--json')).toMatch(new RegExp(`"newestRecordAtMs": ?${times[0]}`))
  await client.admin.deleteTopic('behind')
})

test('list flags future timestamps, and old ones are no reason to warn of a restore', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const config = { 'remote.storage.enable': 'true', 'retention.ms': '-1' }
  await client.admin.createTopic('aged', { partitions: 2, config })
  for (const [partition, hours] of [-3, 0.5].entries()) {
    const timestampMs = Date.now() + hours * 3_600_000
    await client.producer().send('aged', { value: 'x', partition, timestampMs })
  }
  const listed = async (pattern: RegExp): Promise<string> =>
    until(`the list shows ${String(pattern)}`, 30_000, async () => {
      const { stdout } = await sluice(['backup', 'list', '--store', url])
      return pattern.exec(stdout)?.[0]
    })
  await listed(/aged .* 2 +2 .* [1-9]\d* s to 3 hours ago/)
  await client.admin.alterConfig({ type: 'topic', name: 'aged' }, { 'retention.ms': '3600000' })
  await listed(/aged .*has timestamps in the future$/m)
  const restored = await cli('backup', 'restore', 'aged', '--store', url, '--as', 'aged-again')
  expect(restored.status).toBe(0)
  expect(restored.stderr).not.toContain('retention.ms')
})

test('a corrupt backup does not block other topics, and --skip-corrupt completes its restore', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const objectOf = async (name: string): Promise<string> => {
    await client.admin.createTopic(name, {
      partitions: 1,
      config: { 'remote.storage.enable': 'true' },
    })
    await client.producer().send(name, { value: 'one' })
    const { id } = await client.admin.describeTopic(name)
    const listed = new RegExp(`${id} .* 1 +1 +\\d+ bytes`)
    await until(
      'the store has the record',
      60_000,
      async () =>
        listed.test((await sluice(['backup', 'list', '--store', url])).stdout) || undefined,
    )
    await client.admin.deleteTopic(name)
    const keys = await readdir(directory, { recursive: true })
    return join(directory, keys.find((key) => key.includes(id) && key.endsWith('.records')) ?? id)
  }
  await truncate(await objectOf('torn'), 10)
  await objectOf('whole')
  const restore = ['backup', 'restore', 'torn', '--store', url]
  const stopped = await cli(...restore, 'whole')
  expect(stopped).toMatchObject({
    status: 1,
    stdout: 'Topic whole restored: 1 offsets in 1 partition.\n',
  })
  expect(stopped.stderr).toMatch(
    /torn is only partly restored.*\n +offsets 0 to 0 .* shorter .*\n.*--skip-corrupt/,
  )
  const finished = await cli(...restore, '--skip-corrupt')
  expect(finished.stderr).toContain('The backup of torn has lost offsets 0 to 0 of partition 0')
  expect(finished).toMatchObject({
    status: 0,
    stdout: expect.stringContaining('1 of these offsets') as unknown,
  })
})

test('a restore includes the topic’s schemas, and is rejected if the registry has conflicting IDs', async () => {
  await using client = new Client({ bootstrap: running.bootstrap })
  const config = { 'remote.storage.enable': 'true' }
  await client.admin.createTopic('counts', { partitions: 1, config })
  // Earlier tests have restored topics into this cluster, which keeps its registry off.
  await client.admin.schemas.takeOver()
  await client.producer().send(topic('counts', { value: serde.avro('int') }), { value: 42 })
  await until('the store has the record and the schema', 60_000, async () => {
    const keys = await readdir(directory, { recursive: true }).catch(() => [])
    const hasSchemas = keys.some((key) => key.endsWith('.jsonl'))
    const { stdout } = await sluice(['backup', 'list', '--store', url])
    return (hasSchemas && /counts .* 1 +1 +\d+ bytes/.test(stdout)) || undefined
  })
  await using empty = await startTemporaryCluster({ nodeCount: 1 })
  const cliOnEmpty = async (...args: readonly string[]): Promise<CommandResult> =>
    sluice([...args, '--bootstrap', empty.bootstrap])
  await using other = new Client({ bootstrap: empty.bootstrap })
  await other.admin.schemas.register('own', { text: '"string"' })
  const restore = ['backup', 'restore', 'counts', '--store', url]
  const rejected = await cliOnEmpty(...restore)
  expect(rejected.status).toBe(1)
  expect(rejected.stderr).toMatch(
    /ID 1 of .*counts-value.* belongs to a different schema.*--no-schemas/,
  )
  const plain = await cliOnEmpty(...restore, '--no-schemas', '--as', 'plain', '--json')
  const [{ notRestored }] = JSON.parse(plain.stdout) as [{ notRestored: { kind: string }[] }]
  expect(notRestored.map(({ kind }) => kind)).toEqual(
    expect.arrayContaining(['schemas', 'topics', 'tiered-storage']),
  )

  await other.admin.schemas.undoTakeOver()
  await other.admin.deleteTopic('_schemas')
  expect((await cliOnEmpty(...restore)).stderr).toContain('restored with their IDs: 1 version.')
  const read = await cliOnEmpty(
    'consume',
    'counts',
    '--from',
    'earliest',
    '--until',
    'end',
    '--format',
    'json',
  )
  expect(JSON.parse(read.stdout)).toMatchObject({ value: 42, valueSchemaId: 1 })
})

test.each([
  [['list'], 2, /Specify the object store/],
  [
    ['list', '--store', 'records/main'],
    2,
    /The object store URL must be s3:\/\/BUCKET.*not 'records\/main'/,
  ],
  [
    ['list', '--store', 's3://key:marked/secret@records'],
    2,
    /^(?!.*marked).*must not contain credentials/,
  ],
  [
    ['list', '--store', 's3://records', '--endpoint', '127.0.0.1:1'],
    2,
    /object store endpoint must be https:/,
  ],
  [['restore', '--store', 'URL'], 2, /Specify either the topics to restore or --all/],
  [['restore', '--all', '--as', 'x', '--store', 'URL'], 2, /--as needs exactly one topic/],
  [['restore', 'absent', '--store', 'URL'], 1, /The store has no topic absent/],
])('sluice backup %j is rejected', async (args, status, pattern) => {
  const result = await cli('backup', ...args.map((word) => (word === 'URL' ? url : word)))
  expect(result).toMatchObject({ status, stderr: expect.stringMatching(pattern) as unknown })
})

test('the steps of the restore in tiered-storage.md run as written', async () => {
  // Skip the first line, which starts a cluster like the one that is already running.
  const [, ...lines] = shellLinesOf('docs/operate/tiered-storage.md', 'cluster up').map((line) =>
    line.replace('file://$PWD/store', url).replace('orders', 'guide'),
  )
  const listed = async (): Promise<string> => (await cli('backup', 'list', '--store', url)).stdout
  let printed = ''
  for (const line of lines) {
    if (line.startsWith('sleep'))
      await expect.poll(listed, { timeout: 60_000 }).toMatch(/^guide .* 1000 /m)
    else printed = await runShellLine(line, running)
  }
  expect(printed.trim().split('\n')).toHaveLength(1000)
})
