/**
 * A check that is stricter than Kafka's must leave real clients a way to continue. With `STRICTER_ON=Kafka`, the failures
 * show what the same programs see on Kafka.
 */
import { once } from 'node:events'
import { expect, test, vi } from 'vitest'
import { acceptedDifferences } from '../../scripts/docs/kafka-accepted-differences.ts'
import { safer } from '../../scripts/docs/kafka-accepted/safer.ts'
import { Client } from '../../src/app/sdk/index.ts'
import { startCluster } from './differential/clusters.ts'
import { outputOf } from './external-programs.ts'
import { startJava } from './java-process.ts'
import { confluentPython } from './registry/python-packages.ts'
import { casesByDifference } from './stricter/cases.ts'

const pathOf = (name: string): string => new URL(`stricter/${name}`, import.meta.url).pathname
const cases = Object.values(casesByDifference).flatMap((row) =>
  typeof row === 'string' ? [] : Object.entries(row),
)

const programs = {
  java: async (args: readonly string[]) => {
    using java = await startJava([pathOf('StricterChecks.java'), ...args])
    await once(java.child, 'close')
    return java.stdout()
  },
  librdkafka: async (args: readonly string[]) => {
    const python = [
      `PYTHONPATH=${await confluentPython()}`,
      'python3',
      pathOf('stricter_checks.py'),
    ]
    const [output] = await Promise.all([
      outputOf('env', [...python, ...args], { limitMs: 120_000 }),
      args.includes('formerLeader') && moveLeader(args[0]),
    ])
    return output
  },
}

async function moveLeader(bootstrap: string): Promise<void> {
  await using client = new Client({ bootstrap })
  const { admin } = client
  const topic = 'librdkafka-formerLeader'
  await vi.waitUntil(
    async () => (await admin.listTopics()).some(({ name }) => name === 'move-leader'),
    60_000,
  )
  await admin.reassignments.start([{ topic, partition: 0, replicas: [2, 1] }])
  await vi.waitUntil(async () => {
    await admin.electLeaders()
    return (await admin.describeTopic(topic)).partitions[0].leader === 2
  }, 60_000)
}

test('every accepted difference that may be stricter than Kafka has a case, or a reason why it needs none', () => {
  const starts = Object.keys(casesByDifference)
  const stricter = acceptedDifferences.filter(
    (entry) =>
      safer.includes(entry) ||
      entry.signatures.some(({ source }) => /rrorCode: 0 ->|absent -> error/.test(source)),
  )
  const found = stricter.map(
    ({ difference }) => starts.find((start) => difference.startsWith(start)) ?? difference,
  )
  expect(found.toSorted()).toEqual(starts.toSorted())
})

test.skipIf(process.env['INTEROP'] !== 'all').each([
  ['java', 1],
  ['librdkafka', 1],
  ['java', 3],
  ['librdkafka', 3],
] as const)(
  '%s continues after each stricter check on %i nodes (only in `npm run interop`)',
  async (client, nodeCount) => {
    const isProcess = nodeCount > 1
    const own = cases.filter(
      ([, row]) => client in row && (row.needsProcesses === true) === isProcess,
    )
    const product = process.env['STRICTER_ON'] === 'Kafka' ? 'Kafka' : 'Sluice'
    await using cluster = await startCluster(product, { nodeCount, isProcess } as never)
    const { ports, controllerPort = 0 } = cluster.target
    const addresses = [ports[0], controllerPort].map((port) => `127.0.0.1:${port}`)
    const output = await programs[client]([...addresses, ...own.map(([name]) => name)])
    expect(output.trim().split('\n').toSorted()).toEqual(
      own.map(([name, row]) => `${name}: ${row[client]}`).toSorted(),
    )
  },
  300_000,
)
