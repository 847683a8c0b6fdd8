/**
 * Compares the PostgreSQL source with Debezium. Both write Debezium's envelope to one Sluice broker, exactly once. The
 * database's WAL sender is suspended while a round's changes are made, so each connector drains the same backlog.
 */
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { dirname } from 'node:path'
import { Client } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { until } from '../../chaos/until.ts'
import { createConnector, startWorker } from '../../interop/apps/debezium.ts'
import { type Postgres, startTemporaryPostgres } from '../../interop/apps/postgres.ts'
import { command } from '../../processes/bundled.ts'
import { rowOf } from '../alternate.ts'
import { stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { startSluiceServer } from '../cluster-pair.ts'
import { cpuSeconds, peakResidentMiB } from '../proc.ts'
import { type Suite } from '../row.ts'

const topic = 'shop.public.orders'
const limitMs = 180_000
/** Those of Kafka's `connect-distributed.sh`. */
const jvmOptions = [
  '-Xms256M',
  '-Xmx2G',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
]

type Round = Readonly<Record<'rate' | 'memory' | 'cpu', number>>
type Start = (
  postgres: Postgres,
  bootstrap: string,
  run: (line: readonly string[]) => void,
) => unknown

const startSource: Start = ({ port }, bootstrap, run) => {
  const line = `connector source shop --database postgres://postgres@127.0.0.1:${port}/postgres --table orders --format debezium`
  run([process.execPath, command, '--bootstrap', bootstrap, ...line.split(' ')])
}

const startDebezium: Start = async ({ port, dataDir }, bootstrap, run) => {
  const url = await startWorker(
    {
      dir: dirname(dataDir),
      bootstrap,
      spawn: (_, line) => {
        run(line)
      },
    },
    1,
    jvmOptions,
  )
  // With the default of 500 ms, Debezium would also be timed while it sleeps.
  await createConnector(url, port, {
    'topic.creation.default.replication.factor': 1,
    'poll.interval.ms': 10,
    'max.batch.size': 8192,
    'max.queue.size': 32_768,
  })
}

export const debezium: Suite = async ({ isQuick }) => {
  const plan = isQuick
    ? { changeCount: 10_000, roundCount: 1 }
    : { changeCount: 100_000, roundCount: 3 }
  const [ours, theirs] = [await measure(startSource, plan), await measure(startDebezium, plan)]
  const pairs = (name: keyof Round) =>
    ours.map((round, at) => ({ ours: round[name], theirs: present(theirs[at], 'a round')[name] }))
  return [
    rowOf(
      { name: 'PostgreSQL source and Debezium: rate', unit: 'changes/s', goal: 1 },
      pairs('rate'),
    ),
    rowOf(
      {
        name: 'PostgreSQL source and Debezium: peak RSS',
        unit: 'MiB',
        goal: 2,
        isLowerBetter: true,
      },
      pairs('memory'),
    ),
    rowOf(
      {
        name: 'PostgreSQL source and Debezium: CPU time per change',
        unit: 'µs',
        isLowerBetter: true,
      },
      pairs('cpu'),
    ),
  ]
}

/** Each transaction inserts five rows and updates them. */
function changesOf(round: number, changeCount: number): string {
  const rowCount = changeCount / 2
  return `SET synchronous_commit = off; SET enable_seqscan = off;
    DO $$ BEGIN FOR low IN ${round * rowCount}..${(round + 1) * rowCount - 1} BY 5 LOOP
      INSERT INTO orders SELECT n, 'customer ' || n % 1000, n / 100.0, to_timestamp(1.7e9 + n / 7.0), false, md5(n::text) FROM generate_series(low, low + 4) n;
      UPDATE orders SET paid = true WHERE id BETWEEN low AND low + 4;
      COMMIT;
    END LOOP; END $$; CHECKPOINT`
}

/** An additional first round warms up the JIT compiler, and is not reported. */
async function measure(
  start: Start,
  { changeCount, roundCount }: { readonly changeCount: number; readonly roundCount: number },
): Promise<readonly Round[]> {
  await using stack = new AsyncDisposableStack()
  const postgres = await startTemporaryPostgres()
  stack.defer(registerCleanup(postgres.stop))
  const { bootstrap, close } = await startSluiceServer(1)
  stack.defer(close)
  const client = stack.use(new Client({ bootstrap }))
  await client.admin.createTopic(topic, { partitions: 3 })
  await postgres.execute(
    'CREATE TABLE orders (id bigint PRIMARY KEY, customer text, price numeric(12, 2), placed timestamptz, paid boolean, note text) WITH (autovacuum_enabled = off)',
  )
  const children: ChildProcess[] = []
  await start(postgres, bootstrap, ([program = '', ...args]) => {
    const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] })
    stack.defer(registerCleanup(async () => stopChild(child)))
    children.push(child)
  })
  const pids = children.flatMap(({ pid }) => pid ?? [])
  const batches = client
    .consumer({ from: 'earliest' })
    .batches(topic, { signal: AbortSignal.timeout(limitMs * (roundCount + 1)) })
  const rounds: Round[] = []
  for (let round = 0; round <= roundCount; round++) {
    const sender = await until('the connector streams', limitMs, async () => {
      const [pid = ''] = await postgres.query(
        "SELECT pid FROM pg_stat_replication WHERE state = 'streaming'",
      )
      return pid === '' ? undefined : Number(pid)
    })
    process.kill(sender, 'SIGSTOP')
    await postgres
      .execute(changesOf(round, changeCount))
      .finally(() => process.kill(sender, 'SIGCONT'))
    const [startedAtMs, cpuBefore, peakMiB] = [
      performance.now(),
      cpuSeconds(pids),
      peakResidentMiB(pids),
    ]
    let count = 0
    while (count < changeCount) {
      const next = await batches.next()
      assert.ok(next.done !== true)
      count += [...next.value].length
    }
    assert.equal(count, changeCount)
    rounds.push({
      rate: (1000 * count) / (performance.now() - startedAtMs),
      memory: peakMiB(),
      cpu: (1e6 * (cpuSeconds(pids) - cpuBefore)) / count,
    })
    process.stderr.write(`  round ${round}: ${JSON.stringify(rounds.at(-1))}\n`)
  }
  return rounds.slice(1)
}
