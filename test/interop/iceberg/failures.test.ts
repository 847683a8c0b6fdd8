/**
 * Tests that pyiceberg and DuckDB return exactly the records of a `read_committed` consumer after aborted transactions,
 * broker kills, paused writers and, on S3, lost responses. Each fault strikes when the writer has just written a file.
 * `ICEBERG_RECORDS` and `ICEBERG_KILLS` set a smaller size.
 */
import { createHash } from 'node:crypto'
import { type FSWatcher, mkdtempSync, rmSync, watch } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { type Client, serde, SluiceError, topic } from '../../../src/app/sdk/index.ts'
import { quietClient } from '../../chaos/clients/quiet-client.ts'
import { until } from '../../chaos/until.ts'
import { hasS3Server, s3Credentials, startS3Server } from '../../processes/s3-server.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../../processes/temporary-cluster.ts'
import { waitForHealthy } from '../../rolling/fixture.ts'
import { canRunPythonReaders, runWithReaders } from './python-readers.ts'
import { setupOf, snippetsOf } from './table-access.ts'

const recordCount = Number(process.env['ICEBERG_RECORDS'] ?? 1_000_000)
const killCount = Number(process.env['ICEBERG_KILLS'] ?? 20)
const pauseCount = Math.ceil(killCount / 7)
const transactionRecordCount = 1000
const stepLimitMs = 180_000
const events = topic('events', { key: serde.string, value: serde.string })
/** The steps of a commit, by the name of the file that each writes. */
const commitSteps = [/\.parquet$/, /\.avro$/, /\.metadata\.json$/, /version-hint\.text$/]

interface Warehouse extends AsyncDisposable {
  readonly settings: readonly string[]
  /** Reports the name of each file that is written from now on, to this listener alone. */
  readonly onWrite: (listener: (name: string) => void) => void
  /** Stops losing responses, and returns how many commits lost theirs. Absent if the store has no network. */
  readonly heal?: () => number
}

function directory(): Warehouse {
  const dir = mkdtempSync(join(tmpdir(), 'sluice-warehouse-'))
  let watcher: FSWatcher | undefined
  return {
    settings: [`iceberg.warehouse.url=${pathToFileURL(dir).href}`],
    onWrite: (listener) => {
      // A watcher can lose a directory that is removed and created again, as happens before a table's first commit.
      watcher?.close()
      watcher = watch(dir, { recursive: true }, (_, name) => {
        listener(name ?? '')
      }).on('error', () => undefined) // a file can vanish before it is watched
    },
    [Symbol.asyncDispose]: async () => {
      watcher?.close()
      rmSync(dir, { recursive: true })
      return Promise.resolve()
    },
  }
}

/** Every fourth commit and every thirteenth other write takes effect, and then loses its response. */
async function s3(): Promise<Warehouse> {
  const server = await startS3Server()
  const counts = { commits: 0, others: 0, lostCommits: 0 }
  let onWrite: ((name: string) => void) | undefined
  const warehouse: Warehouse = {
    settings: [
      `iceberg.warehouse.url=s3://${server.bucket}/warehouse`,
      `remote.log.storage.endpoint=${server.endpoint}`,
      'remote.log.storage.region=us-east-1',
    ],
    onWrite: (listener) => {
      onWrite = listener
    },
    heal: () => {
      server.faults = () => undefined
      return counts.lostCommits
    },
    [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose](),
  }
  server.faults = ({ method, url = '' }) => {
    const [path = ''] = url.split('?')
    if (method !== 'PUT' || !path.includes('/iceberg/')) return undefined
    onWrite?.(path)
    if (!path.endsWith('version-hint.text')) return ++counts.others % 13 === 0 ? 'reset' : undefined
    if (++counts.commits % 4 !== 0) return undefined
    counts.lostCommits += 1
    return 'reset'
  }
  return warehouse
}

/** Writes transactions, of which every fifth is aborted. A failed one is repeated with new values. */
class Feed {
  readonly #client: Client
  #producer: ReturnType<Client['producer']> | undefined
  #attemptCount = 0
  committedCount = 0

  constructor(client: Client) {
    this.#client = client
  }

  async writeUpTo(count: number): Promise<void> {
    while (this.committedCount < count) await this.writeOne()
  }

  async writeOne(): Promise<void> {
    const attempt = ++this.#attemptCount
    const isAborted = attempt % 5 === 0
    const records = Array.from({ length: transactionRecordCount }, (_, index) => ({
      key: String(index),
      value: `${isAborted ? 'aborted' : 'order'}-${attempt}-${index}`,
    }))
    const abort = new Error('aborted on purpose')
    this.#producer ??= this.#client.producer({ transactionalId: 'feed' })
    try {
      await this.#producer.transaction(async (tx) => {
        await Promise.all(records.map(async (record) => tx.send(events, record)))
        if (isAborted) throw abort
      })
      this.committedCount += records.length
    } catch (cause) {
      if (cause === abort) return
      if (!(cause instanceof SluiceError)) throw cause
      await this.#producer.close({ timeoutMs: 1 }).catch(() => undefined)
      this.#producer = undefined
    }
  }
}

interface Run {
  readonly running: TemporaryCluster
  readonly client: Client
  readonly warehouse: Warehouse
  readonly feed: Feed
}

async function writerOf({ admin }: Client): Promise<number | undefined> {
  const { topics } = await admin.describeCluster({ topics: [events.name], timeoutMs: 5000 })
  return topics[0]?.partitions[0]?.leader
}

/** Signals a node at the next write of a matching file, and keeps records coming until then. */
async function strike(
  { running, warehouse, feed }: Run,
  fault: { readonly id: number; readonly signal: 'SIGKILL' | 'SIGSTOP'; readonly at: RegExp },
): Promise<void> {
  const { pid } = (await running.cluster.status()).nodes.find(({ id }) => id === fault.id) ?? {}
  if (typeof pid !== 'number') throw new Error(`node ${fault.id} is not running`)
  let hasStruck = false
  warehouse.onWrite((name) => {
    if (!hasStruck && fault.at.test(name)) hasStruck = process.kill(pid, fault.signal)
  })
  await until(`the writer writes ${String(fault.at)}`, stepLimitMs, async () => {
    if (hasStruck) return true
    await feed.writeOne()
    return pause(200, undefined)
  })
}

/** Three of four kills hit the writer. */
async function killOne(run: Run, round: number, count: number): Promise<void> {
  const { running, client, feed } = run
  const writer = await until('the table has a writer', stepLimitMs, async () => writerOf(client))
  const id = round % 4 === 3 ? (writer % 3) + 1 : writer
  // A recursive watcher does not report that a file was replaced, so it misses the last step.
  const steps = run.warehouse.heal ? commitSteps : commitSteps.slice(0, -1)
  const at = steps[(round + Math.floor(round / 4)) % steps.length] ?? /./
  await strike(run, { id, signal: 'SIGKILL', at })
  await feed.writeUpTo(count)
  // A process that is still exiting would count as running, and would not be started.
  await until(`node ${id} has exited`, stepLimitMs, async () =>
    (await running.cluster.status()).nodes.find((one) => one.id === id && one.state === 'stopped'),
  )
  await running.cluster.start(id)
}

/** Suspends the writer before its commit, until another broker has committed later records. */
async function pauseWriter(run: Run, count: number): Promise<void> {
  const { running, client, feed, warehouse } = run
  const id = await until('the table has a writer', stepLimitMs, async () => writerOf(client))
  // On a directory, the writer then holds the lock of the pointer.
  const at = warehouse.heal ? /\.metadata\.json$/ : /locks\/\w+\/swap-/
  await strike(run, { id, signal: 'SIGSTOP', at })
  await feed.writeUpTo(count)
  await until('another broker commits', stepLimitMs, async () => {
    await client.admin.tables.flush(events, { timeoutMs: 10_000 })
    return true
  })
  await running.cluster.resume(id)
}

const columns = ['_kafka_partition', '_kafka_offset', '_kafka_timestamp', '_kafka_key', 'value']

/** Both sides print a record as one line of these columns, in the order of partition and offset. */
async function digestsOfReaders(bootstrap: string): Promise<readonly string[]> {
  const { duckdb, pyiceberg } = await snippetsOf(events.name, { bootstrap })
  const program = `${setupOf(pyiceberg)}
import duckdb, hashlib, sys, pyarrow as pa, pyarrow.compute as pc
columns = ${JSON.stringify(columns)}
def digest(rows):
    rows = rows.sort_by([(name, "ascending") for name in columns[:2]])
    cells = [rows[name] for name in columns]
    cells[2] = pc.divide(cells[2].cast(pa.int64()), 1000)
    lines = pc.binary_join_element_wise(*[each.cast(pa.string()) for each in cells], " ")
    print(len(lines), hashlib.sha256("\\n".join(lines.to_pylist()).encode()).hexdigest())
digest(table.scan(selected_fields=tuple(columns)).to_arrow())
digest(duckdb.connect().execute("SET enable_progress_bar = false;" + sys.stdin.read()).to_arrow_table())`
  const input = `${setupOf(duckdb)} SELECT ${columns.join()} FROM sluice.topics.events`
  return (await runWithReaders(['-c', program], { input, env: s3Credentials })).trim().split('\n')
}

async function consumedLines(client: Client): Promise<readonly string[]> {
  const partitions: string[][] = [[], [], []]
  await using consumer = client.consumer({ from: 'earliest', isolation: 'committed' })
  for await (const record of consumer.subscribe(events, { until: 'end' })) {
    const { partition, offset, timestampMs, key, value } = record
    partitions[partition]?.push([partition, offset, timestampMs, key, value].join(' '))
  }
  return partitions.flat()
}

async function runOn(warehouse: Warehouse): Promise<void> {
  await using running = await startTemporaryCluster({
    set: [
      ...warehouse.settings,
      'transaction.state.log.num.partitions=1',
      'auto.leader.rebalance.enable=false',
    ],
  })
  await using client = quietClient({ bootstrap: running.bootstrap }, 'feed')
  const config = {
    'sluice.iceberg.mode': 'string',
    'sluice.iceberg.key': 'string',
    'sluice.iceberg.commit.interval.ms': '1000',
    'sluice.iceberg.snapshots': '5',
  }
  await client.admin.createTopic(events, { partitions: 3, replicationFactor: 3, config })
  const run = { running, client, warehouse, feed: new Feed(client) }
  await run.feed.writeOne()
  await until('the table has its first commit', stepLimitMs, async () => {
    await client.admin.tables.flush(events, { timeoutMs: 10_000 })
    return true
  })
  const rounds = Array.from({ length: killCount }, (_, round) =>
    round % 7 === 0 ? ['kill', 'pause'] : ['kill'],
  ).flat()
  expect(rounds).toHaveLength(killCount + pauseCount)
  let killedCount = 0
  for (const [index, fault] of rounds.entries()) {
    const countAt = (share: number): number => (recordCount * (index + share)) / rounds.length
    await run.feed.writeUpTo(countAt(0.4))
    if (fault === 'kill') await killOne(run, killedCount++, countAt(1))
    else await pauseWriter(run, countAt(1))
    await waitForHealthy(running.cluster, client)
  }
  const lostCommitCount = warehouse.heal?.()
  if (lostCommitCount !== undefined) expect(lostCommitCount).toBeGreaterThan(killCount / 4)
  // The last transaction is committed, and its markers are written before the next one starts.
  await run.feed.writeOne()
  const lines = await until('the table and the log agree', stepLimitMs, async () => {
    await client.admin.tables.flush(events, { timeoutMs: 60_000 })
    const consumed = await consumedLines(client)
    return (await client.admin.tables.describe(events)).lag === 0 ? consumed : undefined
  })
  expect(lines.length).toBeGreaterThanOrEqual(recordCount)
  expect(lines.filter((line) => line.includes('aborted'))).toEqual([])
  const expected = `${lines.length} ${createHash('sha256').update(lines.join('\n')).digest('hex')}`
  expect(await digestsOfReaders(running.bootstrap)).toEqual([expected, expected])
  expect(await client.admin.tables.describe(events)).toMatchObject({
    state: 'running',
    contents: { rowCount: lines.length, invalidRowCount: 0, skippedOffsetCount: 0 },
  })
}

describe.runIf(canRunPythonReaders())(
  'readers return exactly the committed records',
  { timeout: 1_800_000 },
  () => {
    test('on a directory', async () => {
      await using warehouse = directory()
      await runOn(warehouse)
    })

    test.runIf(hasS3Server())('on S3 (skipped without weed)', async () => {
      await using warehouse = await s3()
      await runOn(warehouse)
    })
  },
)
