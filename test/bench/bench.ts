/**
 * The entry point of `npm run bench`. Runs benchmark suites in sequence on real processes, optionally against Apache
 * Kafka or an earlier release. Use an idle machine, because any other load distorts the results.
 */
import { parseArgs } from 'node:util'
import { standaloneSuite } from './cases/standalone.ts'
import { cases, type Case, standaloneRates } from './cases/cases.ts'
import { startReleased } from './cases/released-side.ts'
import { versus } from './cases/versus.ts'
import { setup } from '../processes/bundled.ts'
import { lastRelease, type Release } from '../rolling/releases.ts'
import { cleanUpOnSignals, runCleanups } from './cleanup.ts'
import { terminalTable, markdownTable } from './report.ts'
import { plot } from './plot.ts'
import { type Row, type Suite } from './row.ts'
import { workloads } from './same-client/workloads.ts'
import { append } from './suites/append.ts'
import { bullmq, bullmqCases } from './suites/bullmq.ts'
import { clientImport } from './suites/client-import.ts'
import { clients } from './suites/with-kafka/clients.ts'
import { codecs } from './suites/codecs.ts'
import { commits } from './suites/with-kafka/commits.ts'
import { compact } from './suites/compact.ts'
import { connections } from './suites/with-kafka/connections.ts'
import { consoleSuite } from './suites/console.ts'
import { debezium } from './suites/debezium.ts'
import { encryption } from './suites/encryption.ts'
import { failover } from './suites/failover.ts'
import { floor } from './suites/floor.ts'
import { groups } from './suites/with-kafka/groups.ts'
import { idle } from './suites/idle.ts'
import { interfaceCases, interfaces } from './interfaces/suite.ts'
import { isShape, shapes } from './interfaces/orders.ts'
import { fanout } from './suites/fanout.ts'
import { mirror } from './suites/mirror.ts'
import { large } from './suites/with-kafka/large.ts'
import { later } from './suites/scheduled.ts'
import { memory } from './suites/memory.ts'
import { partitions } from './suites/partitions.ts'
import { pgBoss } from './suites/pg-boss.ts'
import { processes } from './suites/processes.ts'
import { endurance } from './suites/endurance.ts'
import { queues } from './suites/with-kafka/queues.ts'
import { racks } from './suites/racks.ts'
import { recovery } from './suites/recovery.ts'
import { kafkaTools } from './suites/with-kafka/kafka-tools.ts'
import { sizing } from './suites/with-kafka/sizing.ts'
import { startup } from './suites/startup.ts'
import { streams, streamsCases } from './suites/with-kafka/streams.ts'
import { restore } from './suites/restore.ts'
import { tables } from './suites/tables.ts'
import { tiered } from './suites/tiered.ts'
import { transactions } from './suites/with-kafka/transactions.ts'
import { schemas } from './suites/schemas.ts'
import { work } from './suites/work.ts'
import { degraded, degradedCases } from './degraded/suite.ts'
import { everydayCases } from './same-client/everyday.ts'
import { warmUpMinutesDefault } from './kafka/warm-up.ts'
import { terabyte } from './suites/terabyte.ts'
import { aged } from './suites/with-kafka/aged.ts'
import { everyday } from './suites/with-kafka/everyday.ts'

const { values, positionals } = parseOrExit(() =>
  parseArgs({
    allowPositionals: true,
    options: {
      against: { type: 'string' },
      case: { type: 'string', multiple: true, default: [] },
      pairs: { type: 'string' },
      seconds: { type: 'string' },
      minutes: { type: 'string' },
      partitions: { type: 'string' },
      groups: { type: 'string' },
      stored: { type: 'string' },
      gigabytes: { type: 'string' },
      records: { type: 'string', multiple: true, default: ['small', 'large'] },
      'record-bytes': { type: 'string' },
      functions: { type: 'boolean', default: false },
      'without-kafka': { type: 'boolean', default: false },
      quick: { type: 'boolean', default: false },
      json: { type: 'boolean', default: false },
      markdown: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  }),
)

const produceCases = (nodeCount: number): readonly Case[] =>
  cases.filter((load) => load.suite === 'produce' && load.nodeCount === nodeCount)
const suiteCases = (name: Case['suite']): readonly Case[] =>
  cases.filter(({ suite }) => suite === name)

const workloadNames = workloads.map(({ name }) => name)

const bullmqSuite: Suite = async (options) =>
  bullmq(
    positiveNumber(values.pairs, values.quick ? 1 : 2),
    values.case.map((name) => (bullmqCases.includes(name) ? name : usage(`unknown case ${name}`))),
  )(options)

/** Suites that start Kafka, Redis or Debezium themselves and measure both systems in one run. */
const kafkaSuites: Readonly<Record<string, Suite>> = {
  'kafka-tools': async (options) =>
    kafkaTools({
      recordBytes: optionalRecordBytes(),
      minutes: positiveNumber(values.minutes, warmUpMinutesDefault),
      release: optionalRelease(),
      names: values.case.map((name) =>
        workloadNames.includes(name) ? name : usage(`unknown case ${name}`),
      ),
      roundCount: positiveNumber(values.pairs, values.quick ? 1 : 4),
    })(options),
  everyday: async (options) =>
    everyday({
      recordBytes: optionalRecordBytes() ?? 200,
      release: optionalRelease(),
      names: values.case.map((name) =>
        name in everydayCases ? name : usage(`unknown case ${name}`),
      ),
      roundCount: positiveNumber(values.pairs, values.quick ? 1 : 3),
      minutes: positiveNumber(values.minutes, warmUpMinutesDefault),
    })(options),
  aged: aged(
    (values.gigabytes ?? (values.quick ? '0.1' : '2,20'))
      .split(',')
      .map((text) => positiveNumber(text, 0)),
    values.against !== undefined,
  ),
  sizing,
  connections,
  transactions,
  commits: async (options) =>
    commits(optionalRelease(), positiveNumber(values.pairs, values.quick ? 1 : 4))(options),
  clients,
  streams: async (options) =>
    streams({
      pairCount: positiveNumber(values.pairs, values.quick ? 1 : 2),
      names: values.case.map((name) =>
        streamsCases.includes(name) ? name : usage(`unknown case ${name}`),
      ),
      withKafka: !values['without-kafka'],
    })(options),
  groups,
  degraded: async (options) =>
    degraded({
      names: values.case.map((name) =>
        degradedCases.includes(name) ? name : usage(`unknown case ${name}`),
      ),
      minutes: positiveNumber(values.minutes, values.quick ? 0.1 : 1),
      withKafka: !values['without-kafka'],
    })(options),
  bullmq: bullmqSuite,
  'pg-boss': async (options) => pgBoss(positiveNumber(values.pairs, values.quick ? 1 : 2))(options),
  debezium,
  queues: async (options) => [
    ...(optionalRelease() === undefined ? await bullmqSuite(options) : []),
    ...(await queues(
      optionalRelease(),
      positiveNumber(values.pairs, values.quick ? 1 : 4),
    )(options)),
  ],
  large: large(
    {
      partitionCount: positiveNumber(values.partitions, 5000),
      groupCount: positiveNumber(values.groups, 5000),
    },
    values.against !== undefined,
  ),
}

const suites: Readonly<Record<string, Suite>> = {
  floor,
  append,
  codec: codecs,
  schemas,
  interfaces: async (options) =>
    interfaces({
      names: values.case.map((name) =>
        name in interfaceCases ? name : usage(`unknown case ${name}`),
      ),
      shapes: values.records.map((name) =>
        isShape(name) ? name : usage(`unknown records ${name}`),
      ),
      pairCount: positiveNumber(values.pairs, values.quick ? 1 : 3),
    })(options),
  compact,
  console: consoleSuite,
  produce: standaloneSuite(produceCases(1)),
  consume: standaloneSuite(suiteCases('consume')),
  latency: standaloneSuite([...standaloneRates, ...suiteCases('latency')]),
  replicate: standaloneSuite(produceCases(3)),
  partitions,
  processes,
  fanout,
  racks,
  tiered,
  tables,
  restore,
  encryption,
  mirror,
  terabyte,
  recovery,
  startup,
  import: clientImport,
  memory,
  later,
  idle: idle(positiveNumber(values.stored, values.quick ? 1 : 100)),
  failover,
  work: work(values.case, values.functions),
  endurance: endurance(positiveNumber(values.minutes, 10)),
  ...kafkaSuites,
}
const isVersus =
  values.against !== undefined &&
  !(positionals.length > 0 && positionals.every((name) => name in kafkaSuites))
const versusSuites = [...new Set(cases.map(({ suite }) => suite))]

const help = `npm run bench -- [suite…] [options]

  suites             ${Object.keys(suites).join(', ')}; default: all but endurance, terabyte and those with Kafka
  with Kafka         ${Object.keys(kafkaSuites).join(', ')}: measure both brokers, except sizing, bullmq, pg-boss and debezium, and large and aged without --against
  kafka-tools        the same Kafka clients on both brokers; takes --against ${lastRelease.name}, --pairs (default 4) and --case: ${workloadNames.join(', ')}
  everyday           the Java client at its defaults; takes --against ${lastRelease.name}, --pairs (default 3) and --case: ${Object.keys(everydayCases).join(', ')}
  commits            the time of an offset commit; takes --against ${lastRelease.name} and --pairs (default 4)
  queues             includes bullmq, unless it has --against ${lastRelease.name}; takes --pairs (default 4)
  bullmq             a queue against BullMQ on Redis, and order per key; needs redis-server, not Kafka; takes --pairs (default 2) and --case: ${bullmqCases.join(', ')}
  pg-boss            jobs that are added in PostgreSQL transactions, against pg-boss; needs PostgreSQL, not Kafka; takes --pairs (default 2)
  degraded           stalls and p99 with one degraded node, and demotions of a healthy cluster under full load; needs Linux and gcc; takes --without-kafka, --minutes and --case: ${degradedCases.join(', ')}
  debezium           the PostgreSQL source against Debezium, both writing to Sluice; needs PostgreSQL, a JDK and Maven
  interfaces         the CPU time of the SDK, the CLI, HTTP and plain gRPC beside their peers; needs kcat; takes --pairs (default 3), --records and --case: ${Object.keys(interfaceCases).join(', ')}
  streams            sluice/streams beside Kafka Streams, both exactly-once; takes --without-kafka, --pairs (default 2) and --case: ${streamsCases.join(', ')} (default: the first four)
  work               counts calls, functions, promises and heap per operation; takes --case and --functions, which lists each function
  --against kafka    the workloads of ${versusSuites.join(', ')} alternately on Sluice and Apache Kafka
  --against ${lastRelease.name} the same against the last release or a later commit, with its SDK
  --case NAME        with --against: run only this case (repeatable): ${cases.map(({ name }) => name).join(', ')}
  --pairs N          with --against: pairs of runs per case (default 3; quick 1)
  --seconds S        with --against: length of a measured run (default 8; quick 2)
  --minutes M        length of each part of endurance (default 10), and of the healthy case of degraded (default 1); limit on the warm-up of kafka-tools and everyday (default ${warmUpMinutesDefault})
  --partitions N     partitions in the large suite (default 5000)
  --groups N         groups in the large suite (default 5000)
  --gigabytes N,N    the stored sizes at which the aged suite measures (default 2,20)
  --record-bytes N   the size of the records, from 16 to 10240, of kafka-tools (default 1024) and everyday (default 200)
  --records SHAPE    the records of the interfaces suite (repeatable): ${Object.keys(shapes).join(', ')} (default: small and large)
  --stored PERCENT   objects in the idle suite, as a share of a million transactional IDs, 1000 share groups and 10000 ACLs (default 100; quick 1)
  --quick            a smoke test of a few seconds per suite; the results are not meaningful
  --json             rows as JSON: {name, value, unit, baseline?, ratio?, goal?, floorShare?}
  --markdown         rows as a Markdown table, with machine, date and command
  --help             show this help

A ratio above 1 means that Sluice is better, latencies included. Runs with Kafka need JDK 25 and
Maven; Kafka is cached in $BENCH_KAFKA_CACHE (default ~/.cache/sluice-bench).
`

function usage(message: string): never {
  process.stderr.write(`bench: ${message}; try --help\n`)
  process.exit(2)
}

function positiveNumber(text: string | undefined, fallback: number): number {
  const value = text === undefined ? fallback : Number(text)
  return value > 0 ? value : usage(`not a positive number: ${String(text)}`)
}

function selectedCases(): readonly Case[] {
  const named = values.case.map(
    (name) => cases.find((load) => load.name === name) ?? usage(`unknown case ${name}`),
  )
  if (named.length > 0) return named
  const unknownSuite = positionals.find((name) => versusSuites.every((suite) => suite !== name))
  if (unknownSuite !== undefined) usage(`suite ${unknownSuite} does not support --against`)
  return cases.filter(({ suite }) => positionals.length === 0 || positionals.includes(suite))
}

function baselineRelease(): Release {
  const name = values.against ?? ''
  if (!/^[\da-f]{7,40}$/.test(name)) usage(`--against must be kafka or a commit ID, not ${name}`)
  return { ...lastRelease, name }
}

function optionalRecordBytes(): number | undefined {
  const text = values['record-bytes']
  if (text === undefined) return undefined
  const bytes = Number(text)
  return Number.isInteger(bytes) && bytes >= 16 && bytes <= 10_240
    ? bytes
    : usage(`--record-bytes must be an integer from 16 to 10240, not ${text}`)
}

/** The baseline of a suite that compares with Kafka unless `--against` names a release. */
function optionalRelease(): Release | undefined {
  return (values.against ?? 'kafka') === 'kafka' ? undefined : baselineRelease()
}

async function runComparison(): Promise<readonly Row[]> {
  const isQuick = values.quick
  const runs = {
    pairs: positiveNumber(values.pairs, isQuick ? 1 : 3),
    timing: {
      warmUpSeconds: isQuick ? 2 : 4,
      seconds: positiveNumber(values.seconds, isQuick ? 2 : 8),
      countShare: isQuick ? 0.2 : 1,
    },
  }
  if (values.against === 'kafka') {
    const forJvm = { brokerWarmUpSeconds: isQuick ? 0 : 40, floorSeconds: isQuick ? 0.5 : 4 }
    return versus(selectedCases(), { ...runs, ...forJvm })
  }
  const release = baselineRelease()
  const rows = await versus(selectedCases(), {
    ...runs,
    brokerWarmUpSeconds: 8,
    startTheirs: async (nodeCount) => startReleased(release, nodeCount),
  })
  return rows.map((row) => ({ ...row, goal: 1 }))
}

async function runSuites(): Promise<readonly Row[]> {
  if (
    values.case.length > 0 &&
    !positionals.some((name) =>
      ['kafka-tools', 'everyday', 'bullmq', 'degraded', 'streams', 'interfaces', 'work'].includes(
        name,
      ),
    )
  )
    usage(
      '--case needs --against, or the suite kafka-tools, everyday, degraded, bullmq, streams, interfaces or work',
    )
  const selected =
    positionals.length === 0
      ? Object.keys(suites).filter(
          (name) => !['endurance', 'terabyte'].includes(name) && !(name in kafkaSuites),
        )
      : positionals
  const unknownSuite = selected.find((name) => suites[name] === undefined)
  if (unknownSuite !== undefined) usage(`unknown suite ${unknownSuite}`)
  const rows: Row[] = []
  for (const name of selected) {
    process.stderr.write(`${name} …\n`)
    const measured = (await suites[name]?.({ isQuick: values.quick })) ?? []
    rows.push(...measured)
    if (!values.json && !values.markdown) process.stdout.write(terminalTable(measured))
  }
  return rows
}

if (values.help) {
  process.stdout.write(help)
} else {
  cleanUpOnSignals()
  await setup()
  try {
    const rows = isVersus ? await runComparison() : await runSuites()
    const runName = isVersus ? `against-${values.against}` : 'alone'
    for (const path of await plot(rows, runName)) process.stderr.write(`plot: ${path}\n`)
    if (values.json) process.stdout.write(`${JSON.stringify(rows)}\n`)
    else if (values.markdown) process.stdout.write(markdownTable(rows, process.argv.slice(2)))
    else if (isVersus) process.stdout.write(terminalTable(rows))
  } finally {
    await runCleanups()
  }
}

/** Runs `parse`. On an invalid option, prints the message without a stack trace and exits with status 2. */
function parseOrExit<T>(parse: () => T): T {
  try {
    return parse()
  } catch (cause) {
    process.stderr.write(`${cause instanceof Error ? cause.message : String(cause)}: see --help\n`)
    process.exit(2)
  }
}
