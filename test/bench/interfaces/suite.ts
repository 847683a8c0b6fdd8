/**
 * The `interfaces` suite: the CPU time per record of the SDK, the CLI, HTTP and plain gRPC, each beside the program that
 * a user would otherwise run against the same node.
 */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { Client, serde } from '../../../src/app/sdk/index.ts'
import { command } from '../../processes/bundled.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { rowOf } from '../alternate.ts'
import { run } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { Histogram } from '../load/histogram.ts'
import { cpuSeconds, exitedChildrenSeconds } from '../proc.ts'
import { median, type Row, type Suite } from '../row.ts'
import { ClientProcess, type ClientSpec } from './client-process.ts'
import { avroSchemaOf, orderOf, type Shape, shapes } from './orders.ts'

/** A Node.js client, or a shell line with the variables and functions of `shellSide`. */
type Program = Pick<ClientSpec, 'client' | 'work'> | string

interface InterfaceCase {
  readonly direction: 'in' | 'out'
  readonly format: 'json' | 'avro'
  readonly ours: Program
  readonly theirs?: Program
  /** The peer's CPU time divided by ours. */
  readonly goal?: number
}

type Work = ClientSpec['work']

const directionOf = (work: Work): 'in' | 'out' => (work.startsWith('send') ? 'in' : 'out')

const sdk = (work: Work, format: 'json' | 'avro'): InterfaceCase => ({
  direction: directionOf(work),
  format,
  ours: { client: 'sluice', work },
  theirs: { client: work === 'run' ? 'kafkajs' : 'platformatic', work },
  goal: work === 'run' ? 2 : 1.5,
})

const withoutSdk = (client: 'grpc' | 'http', work: Work): InterfaceCase => ({
  direction: directionOf(work),
  format: 'json',
  ours: { client, work },
  ...(client === 'grpc' && { theirs: { client: 'platformatic', work } }),
})

const cli = (ours: string, theirs: string): InterfaceCase => ({
  direction: ours.startsWith('produce') ? 'in' : 'out',
  format: theirs.includes('avro') ? 'avro' : 'json',
  ours: `sluice ${ours}`,
  theirs,
  goal: theirs.startsWith('kcat') ? 0.5 : 0.67,
})

const kcat = 'kcat -b $SLUICE_BOOTSTRAP -t $topic'
const kcatReader = `${kcat} -C -e -q -X fetch.wait.max.ms=10`
const importer = 'produce $topic --key-field customer --format'

export const interfaceCases: Readonly<Record<string, InterfaceCase>> = {
  send: sdk('send', 'json'),
  'send-avro': sdk('send', 'avro'),
  'send-many': sdk('send-many', 'json'),
  'send-many-avro': sdk('send-many', 'avro'),
  subscribe: sdk('subscribe', 'json'),
  'subscribe-avro': sdk('subscribe', 'avro'),
  run: sdk('run', 'json'),
  'run-avro': sdk('run', 'avro'),
  'lines-in': cli('produce $topic orders.jsonl', `${kcat} -P -l orders.jsonl`),
  'lines-out': cli('consume $topic', kcatReader),
  'json-out': cli('consume $topic --format json', `${kcatReader} -J`),
  'csv-in': cli(`${importer} csv orders.csv`, 'loop csv-in orders.csv'),
  'csv-out': cli('consume $topic --format csv', 'loop csv-out $count'),
  'jsonl-in': cli(`${importer} jsonl orders.jsonl`, 'loop jsonl-in orders.jsonl'),
  'jsonl-out': cli('consume $topic --format jsonl', 'loop jsonl-out $count'),
  'avro-in': cli(`${importer} jsonl orders.jsonl`, 'loop avro-in orders.jsonl'),
  'avro-out': cli('consume $topic --format jsonl', 'loop avro-out $count'),
  'http-in': withoutSdk('http', 'send-many'),
  'http-out': withoutSdk('http', 'subscribe'),
  'grpc-in': withoutSdk('grpc', 'send-many'),
  'grpc-out': withoutSdk('grpc', 'subscribe'),
}

/** The node, and the records that its cases use. */
interface Setting {
  readonly client: Client
  readonly node: { readonly bootstrap: string; readonly http: string; readonly pid: number }
  readonly directory: string
  readonly shape: Shape
  readonly recordCount: number
  readonly pairCount: number
}

/** One side of a comparison. A round returns the client's CPU µs per record. */
interface Side extends AsyncDisposable {
  readonly round: () => Promise<number>
}

const root = fileURLToPath(new URL('../../../', import.meta.url))
const httpBrokerMicrosMax = 8
const probeIntervalMs = 10
const probeMs = 3000

export function interfaces(options: {
  readonly names: readonly string[]
  readonly shapes: readonly Shape[]
  readonly pairCount: number
}): Suite {
  const { names, pairCount } = options
  const selected = Object.entries(interfaceCases).filter(
    ([name]) => names.length === 0 || names.includes(name),
  )
  return async ({ isQuick }) => {
    await using stack = new AsyncDisposableStack()
    const set = ['group.initial.rebalance.delay.ms=0']
    const running = await startTemporaryCluster({ nodeCount: 1, set })
    stack.defer(registerCleanup(running[Symbol.asyncDispose]))
    const { bootstrap, status } = running
    const node = { bootstrap, http: status.nodes[0]?.http ?? '', pid: status.nodes[0]?.pid ?? 0 }
    const client = stack.use(new Client({ bootstrap }))
    await client.admin.createTopic('probe', { partitions: 1 })
    // The plain loop finds its libraries only from inside the checkout.
    await mkdir(join(root, '.cache'), { recursive: true })
    const directory = await mkdtemp(join(root, '.cache/bench-interfaces-'))
    stack.defer(registerCleanup(async () => rm(directory, { recursive: true, force: true })))
    const rows: Row[] = []
    for (const shape of options.shapes) {
      const recordCount = shapes[shape].recordCount / (isQuick ? 20 : 1)
      const setting = { client, node, directory, shape, recordCount, pairCount }
      await prepare(
        setting,
        selected.map(([, one]) => one),
      )
      for (const [name, one] of selected) rows.push(...(await measure(setting, name, one)))
    }
    return rows
  }
}

/** Fills the topics that the cases read, and writes the files that the commands need. */
async function prepare(setting: Setting, cases: readonly InterfaceCase[]): Promise<void> {
  const { client, directory, shape, recordCount } = setting
  const orders = Array.from({ length: recordCount }, (_, id) => orderOf(id, shape))
  const readers = cases.filter(({ direction }) => direction === 'out')
  const producer = client.producer()
  for (const format of new Set(readers.map((one) => one.format))) {
    const name = `${shape}-${format}`
    await client.admin.createTopic(name, { partitions: 6 })
    const value = format === 'json' ? serde.json() : serde.avro(avroSchemaOf(shape))
    await producer.sendMany(
      client.topic(name, { key: serde.string, value }),
      orders.map((order) => ({ key: order.customer, value: order })),
    )
    await producer.flush()
  }
  if (cases.every(({ ours }) => typeof ours !== 'string')) return
  const table = [Object.keys(orderOf(0, shape)), ...orders.map((order) => Object.values(order))]
  await writeFile(join(directory, 'orders.csv'), table.map((row) => `${row.join(',')}\n`).join(''))
  await writeFile(
    join(directory, 'orders.jsonl'),
    orders.map((order) => `${JSON.stringify(order)}\n`).join(''),
  )
  // Bundled like the command, so that neither pays for loading the sources.
  await using loop = await rolldown({
    input: fileURLToPath(new URL('plain-loop.ts', import.meta.url)),
    platform: 'node',
    external: (id) => !/^[./]/.test(id),
  })
  await loop.write({ dir: directory, format: 'esm' })
}

async function measure(
  setting: Setting,
  name: string,
  one: InterfaceCase,
): Promise<readonly Row[]> {
  const { client, node, shape, recordCount, pairCount } = setting
  await using stack = new AsyncDisposableStack()
  const topic = one.direction === 'out' ? `${shape}-${one.format}` : `${shape}-${name}`
  if (one.direction === 'in') {
    await client.admin.createTopic(topic, { partitions: 6 })
    stack.defer(async () => client.admin.deleteTopic(topic))
    if (one.format === 'avro') {
      const producer = client.producer()
      const value = serde.avro(avroSchemaOf(shape))
      await producer.send(client.topic(topic, { value }), { value: orderOf(0, shape) })
    }
  }
  const open = (program: Program): Side =>
    stack.use(
      typeof program === 'string'
        ? shellSide(setting, topic, one.direction === 'in' ? program : countingLines(program))
        : clientSide(setting, { ...program, topic, format: one.format }),
    )
  const [ours, theirs] = [open(one.ours), one.theirs === undefined ? undefined : open(one.theirs)]
  const brokerMicros: number[] = []
  const ourRound = async (): Promise<number> => {
    const before = cpuSeconds([node.pid])
    const micros = await ours.round()
    brokerMicros.push(((cpuSeconds([node.pid]) - before) * 1e6) / recordCount)
    return micros
  }
  const theirRound = async (): Promise<number> => (await theirs?.round()) ?? NaN
  // The first pair warms up the broker, the processes and the compile cache.
  const pairs = []
  for (let round = 0; round <= pairCount; round++)
    pairs.push(
      round % 2 === 0
        ? { ours: await ourRound(), theirs: await theirRound() }
        : { theirs: await theirRound(), ours: await ourRound() },
    )
  const title = `${name}, ${shape}`
  const metric = { name: `${title}: client`, unit: 'µs/record', isLowerBetter: true }
  const broker = { ...metric, name: `${title}: broker`, value: median(brokerMicros.slice(1)) }
  process.stderr.write(`  ${title}: ${pairs.map((pair) => pair.ours.toFixed(1)).join(', ')} µs\n`)
  if (theirs !== undefined)
    return [
      rowOf({ ...metric, ...(one.goal !== undefined && { goal: one.goal }) }, pairs.slice(1)),
      broker,
    ]
  const delays = {
    theirs: await probeP99Ms(client, async () => pause(probeMs)),
    ours: await probeP99Ms(client, ours.round),
  }
  return [
    { ...metric, value: median(pairs.slice(1).map((pair) => pair.ours)) },
    { ...broker, ...(shape === 'small' && { atMost: httpBrokerMicrosMax }) },
    rowOf({ name: `${title}: p99 of another client`, unit: 'ms', isLowerBetter: true }, [delays]),
  ]
}

function clientSide(
  { node, shape, recordCount }: Setting,
  spec: Pick<ClientSpec, 'client' | 'work' | 'topic' | 'format'>,
): Side {
  // A request of HTTP or plain gRPC has 500 small records.
  const isRequest = spec.client === 'http' || spec.client === 'grpc'
  const program = new ClientProcess({
    ...spec,
    shape,
    bootstrap: spec.client === 'http' ? node.http : node.bootstrap,
    callRecordCount: shapes[shape].callRecordCount / (isRequest ? 4 : 1),
    pendingCallCount: 1,
  })
  return {
    round: async () => (await program.round(recordCount)).cpuMicros,
    [Symbol.asyncDispose]: program[Symbol.asyncDispose],
  }
}

function countingLines(line: string): string {
  return `lines=$(${line} | wc -l); [ $lines -ge $count ]`
}

/** Runs the line in a new process each round. The installed command also has a compile cache. */
function shellSide(setting: Setting, topic: string, line: string): Side {
  const { node, directory, shape, recordCount } = setting
  const script = `set -eo pipefail; node=$1 command=$2 topic=$3 count=${recordCount}; cd "$4"
    export SLUICE_BOOTSTRAP=${node.bootstrap} NODE_COMPILE_CACHE="$PWD/compiled"
    sluice() { "$node" "$command" "$@"; }
    loop() { "$node" plain-loop.js $SLUICE_BOOTSTRAP $topic ${shape} "$@"; }
    ${line}`
  const args = ['-c', script, 'bash', process.execPath, command, topic, directory]
  return {
    round: async () => {
      const before = exitedChildrenSeconds()
      await run('bash', args, { limitSeconds: 300, what: line })
      return ((exitedChildrenSeconds() - before) * 1e6) / recordCount
    },
    [Symbol.asyncDispose]: async () => Promise.resolve(),
  }
}

/** The p99 of small writes at a fixed rate, while `load` is repeated for at least `probeMs`. */
async function probeP99Ms(client: Client, load: () => Promise<unknown>): Promise<number> {
  const producer = client.producer()
  await producer.send('probe', { value: 'first' })
  const latencies = new Histogram()
  const sends: Promise<void>[] = []
  const timer = setInterval(() => {
    const sentAtMs = performance.now()
    sends.push(
      producer.send('probe', { value: 'probe' }).then(() => {
        latencies.record(performance.now() - sentAtMs)
      }),
    )
  }, probeIntervalMs)
  try {
    for (const endMs = performance.now() + probeMs; performance.now() < endMs;) await load()
  } finally {
    clearInterval(timer)
    await Promise.all(sends)
  }
  return latencies.at(0.99)
}
