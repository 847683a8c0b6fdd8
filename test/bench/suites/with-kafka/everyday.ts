/** Runs the everyday workloads on Sluice and a baseline in turns: on three nodes, or with TLS on one. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Release } from '../../../rolling/releases.ts'
import { afterSync, rowOf } from '../../alternate.ts'
import { startReleasedServer } from '../../cases/released-side.ts'
import { registerCleanup } from '../../cleanup.ts'
import { type ClusterPair, startClusterPair } from '../../cluster-pair.ts'
import { type KafkaServer } from '../../kafka/java.ts'
import { KafkaCluster } from '../../kafka/kafka-cluster.ts'
import { CompilerMeter, warmUpJvm } from '../../kafka/warm-up.ts'
import { type Row, type Suite } from '../../row.ts'
import {
  everydayCases,
  startWorkloadClient,
  type WorkloadResult,
} from '../../same-client/everyday.ts'
import { twoListeners } from '../encryption.ts'

interface EverydayOptions {
  /** Replaces Kafka as the baseline, and omits the TLS case. */
  readonly release: Release | undefined
  /** None selects all cases. */
  readonly names: readonly string[]
  readonly roundCount: number
  /** For the cases that have no size of their own. */
  readonly recordBytes: number
  /** The limit on the warm-up of all cases together. */
  readonly minutes: number
}

interface Plan extends EverydayOptions {
  readonly isQuick: boolean
}

/** The targets for the baseline's CPU time divided by Sluice's. Any other case should be level. */
const cpuGoals: Readonly<Record<string, number>> = {
  keyed: 2,
  compressed: 2,
  services: 1.5,
  wide: 1.5,
  'fan-out': 1.5,
}
const sluiceWarmUpRoundCount = 4
/** Bounds the disk space of a long warm-up. */
const retention = 'topic:retention.bytes=33554432 topic:segment.bytes=16777216'

export function everyday(options: EverydayOptions): Suite {
  return async ({ isQuick }) => {
    const { release, names } = options
    const needed = new Set([...names, ...names.map(topicOf)])
    const selected = Object.keys(everydayCases).filter(
      (name) => names.length === 0 || needed.has(name),
    )
    const plain = selected.filter((name) => name !== 'tls')
    const planOf = (some: readonly string[]): Plan => ({
      ...options,
      isQuick,
      names: some,
      minutes: (options.minutes * some.length) / selected.length,
    })
    const rows: Row[] = []
    if (plain.length > 0) {
      await using pair = await startClusterPair(
        3,
        release && startReleasedServer.bind(undefined, release),
      )
      rows.push(...(await compare(pair, planOf(plain))))
    }
    if (selected.includes('tls') && release === undefined)
      rows.push(...(await compareWithTls(planOf(['tls']))))
    return rows
  }
}

function quickWords(name: string): string {
  return name === 'backlog' ? 'backlog=20000' : 'seconds=1'
}

function topicOf(name: string): string {
  return /topic=(\S+)/.exec(everydayCases[name] ?? '')?.[1] ?? name
}

async function compareWithTls(plan: Plan): Promise<readonly Row[]> {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  registerCleanup(async () => rm(directory, { recursive: true, force: true }))
  const { set, secure } = await twoListeners(directory)
  const ca = join(directory, 'ca.pem')
  await writeFile(ca, secure.ca ?? '')
  const kafkaSettings = [
    'listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name=PLAINTEXT',
    'ssl.keystore.type=PEM',
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${ca}`,
    ...set.filter((line) => line.startsWith('ssl.')),
  ]
  await using pair = await startClusterPair(
    1,
    async () => KafkaCluster.start(1, kafkaSettings),
    set,
  )
  return await compare(
    { ...pair, ours: { ...pair.ours, bootstrap: secure.bootstrap } },
    plan,
    `ca=${ca}`,
  )
}

async function compare(
  { ours, theirs }: ClusterPair,
  { names, roundCount, recordBytes, isQuick, minutes }: Plan,
  clientWords = '',
): Promise<readonly Row[]> {
  await using client = await startWorkloadClient()
  const run = async (server: KafkaServer, name: string, more = ''): Promise<WorkloadResult> =>
    afterSync(async () =>
      client.run(
        server,
        `topic=${name} bytes=${recordBytes} ${everydayCases[name] ?? ''} ${clientWords} ${more} ${isQuick ? quickWords(name) : ''}`,
      ),
    )
  for (const name of new Set(names.map(topicOf)))
    for (const server of [ours, theirs]) await run(server, name, `create=1 ${retention}`)
  if (!isQuick)
    await warmUpJvm(
      theirs,
      sluiceWarmUpRoundCount,
      async (round) => {
        for (const server of round <= sluiceWarmUpRoundCount ? [ours, theirs] : [theirs])
          for (const name of names) await run(server, name)
      },
      minutes,
    )
  const rows: Row[] = []
  for (const name of names) {
    const compiler = new CompilerMeter(theirs)
    const rounds = []
    for (let round = 0; round < roundCount; round++)
      rounds.push(
        round % 2 === 0
          ? { ours: await run(ours, name), theirs: await run(theirs, name) }
          : { theirs: await run(theirs, name), ours: await run(ours, name) },
      )
    process.stderr.write(`  ${name}: ${JSON.stringify(rounds)}\n`)
    rows.push(...rowsOf(name, rounds), ...compiler.rows(name))
  }
  return rows
}

function rowsOf(
  name: string,
  rounds: readonly Readonly<Record<'ours' | 'theirs', WorkloadResult>>[],
): readonly Row[] {
  const isRead = name.startsWith('replay') || name === 'tls'
  const metrics = [
    ['rate', { name: `${name}: rate`, unit: 'records/s', ...(isRead && { goal: 1 }) }],
    ['p50', { name: `${name}: p50`, unit: 'ms', isLowerBetter: true }],
    [
      'p99',
      {
        name: `${name}: p99`,
        unit: 'ms',
        isLowerBetter: true,
        ...(cpuGoals[name] === 1.5 && { goal: 1 }),
      },
    ],
    [
      'cpu',
      {
        name: `${name}: broker CPU`,
        unit: 'µs/record',
        isLowerBetter: true,
        goal: cpuGoals[name] ?? 1,
      },
    ],
  ] as const
  return metrics
    .map(([field, metric]) =>
      rowOf(
        metric,
        rounds.map(({ ours, theirs }) => ({ ours: ours[field], theirs: theirs[field] })),
      ),
    )
    .filter(({ value }) => value > 0)
}
