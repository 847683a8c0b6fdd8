/**
 * Checks `/metrics` against the dashboard and the availability alerts in `cluster/monitoring`, without Prometheus.
 * `interop/alerts.test.ts` fires every alert in a real Prometheus.
 */
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { type LocalClusterStatus } from '../../src/app/local-cluster/local-cluster.ts'
import { alertRules } from '../processes/monitoring-files.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'

const availabilityAlerts = [
  ...['SluicePartitionsOffline', 'SluiceNoController', 'SluiceWritesRefused'],
  ...['SluiceUnderReplicated', 'SluiceDiskFull'],
]
const rules = alertRules().filter(({ alert }) => availabilityAlerts.includes(alert))
/** The metrics of features that the nodes here do not use. */
const optionalMetric = /^sluice_(backup|certificate|object_store|mirror)_/
const limitMs = 60_000

test('a broker makes the first status poll of its history at startup, and not later under load', async () => {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  await expect
    .poll(async () => scrape(running.status), { timeout: 30_000 })
    .toMatch(/_totaltimems_count\{request="describe-log-dirs"\} 1$/m)
})

test(
  'metrics count traffic, and each alert fires when its condition holds',
  { tags: 'release', timeout: 240_000 },
  async () => {
    const running = await startTemporaryCluster({ set: ['broker.session.timeout.ms=3000'] })
    try {
      await using client = new Client({ bootstrap: running.bootstrap })
      await client.admin.createTopic('all', {
        assignments: [[1, 2, 3]],
        config: { 'min.insync.replicas': '3' },
      })
      await client.admin.createTopic('one', { assignments: [[3]] })
      await using producer = client.producer()
      for (const value of ['a', 'b']) await producer.send('all', { value: Buffer.from(value) })

      const healthy = await scrape(running.status)
      expect(healthy).toMatch(
        /^kafka_server_brokertopicmetrics_messagesin_total\{topic="all"\} 2$/m,
      )
      expect(healthy).toMatch(/^# TYPE kafka_topic_partition_current_offset gauge$/m)
      expect(healthy).toMatch(/^kafka_server_brokertopicmetrics_bytesin_total\{topic="all"\} \d+$/m)
      expect(healthy).toMatch(
        /^kafka_network_requestmetrics_totaltimems_count\{request="produce"\} \d/m,
      )
      await untilFiring(running, [])

      await running.cluster.kill(3)
      await untilFiring(running, [
        ...['SluicePartitionsOffline', 'SluiceWritesRefused', 'SluiceUnderReplicated'],
      ])
      await running.cluster.kill(2)
      await untilFiring(running, ['SluiceNoController'])
    } finally {
      await running[Symbol.asyncDispose]()
    }
  },
)

test('alerts fire for a full disk, and for a cluster with no running node', async () => {
  const set = [`log.dir.reserve.bytes=${2 ** 50}`]
  const running = await startTemporaryCluster({ nodeCount: 1, set })
  try {
    await untilFiring(running, ['SluiceDiskFull'])
    // With all nodes down there are no metrics, which must also fire an alert.
    await running.cluster.kill(1)
    await untilFiring(running, ['SluiceNoController'])
  } finally {
    await running[Symbol.asyncDispose]()
  }
}, 120_000)

test('the dashboard queries only metrics that exist', async () => {
  const running = await startTemporaryCluster({ nodeCount: 1 })
  try {
    await using client = new Client({ bootstrap: running.bootstrap })
    await client.admin.createTopic('any', { config: { 'sluice.iceberg.mode': 'bytes' } })
    await using producer = client.producer()
    for (const value of ['a', 'b', 'c']) await producer.send('any', { value: Buffer.from(value) })
    await client.admin.groups.resetOffsets('billing', { offset: 1 }, { topic: 'any' })
    // Health is reported only for the background duties that are in use.
    await client.admin.schedules.upsert('any', 'yearly', {
      cron: '0 0 1 1 *',
      value: Buffer.from('d'),
    })
    const dashboard = readFileSync('cluster/monitoring/grafana.json', 'utf8')
    const queried = new Set(dashboard.match(/(?:kafka|sluice|process)_[a-z_]+/g))
    const unknown = async (): Promise<readonly string[]> => {
      const scraped = await scrape(running.status)
      return [...queried].filter(
        (name) => !optionalMetric.test(name) && !scraped.includes(`\n${name}`),
      )
    }
    // Metrics of a partition appear once the broker has created it.
    await expect.poll(unknown, { timeout: limitMs }).toEqual([])
    expect(queried.size).toBeGreaterThan(12)
    expect(await scrape(running.status)).toContain(
      'kafka_consumergroup_lag{consumergroup="billing",topic="any",partition="0"} 2\n',
    )
  } finally {
    await running[Symbol.asyncDispose]()
  }
}, 120_000)

/** Waits until the given alerts would fire. If the list is empty, waits until no alert would fire. */
async function untilFiring(running: TemporaryCluster, expected: readonly string[]): Promise<void> {
  const endAtMs = performance.now() + limitMs
  for (;;) {
    const text = await scrape(await running.cluster.status())
    const firing = rules.filter(({ expr }) => isFiring(expr, text)).map(({ alert }) => alert)
    const isDone =
      expected.length === 0 ? firing.length === 0 : expected.every((one) => firing.includes(one))
    if (isDone) return
    if (performance.now() > endAtMs) expect(firing).toEqual(expected)
    await pause(200)
  }
}

/** Evaluates an expression like `sum(metric) > 0` or `(sum(metric) or vector(0)) != 1`, as Prometheus would. */
function isFiring(expression: string, text: string): boolean {
  const [, aggregation, name = '', otherwise, comparison, threshold] =
    /^\(?(sum|min|max)\((\w+)\)( or vector\(0\)\))? (>|<|!=) (\d+)$/.exec(expression) ?? []
  const values = [...text.matchAll(new RegExp(`^${name}(?:\\{.*\\})? (\\S+)$`, 'gm'))].map(
    ([, value]) => Number(value),
  )
  if (aggregation === undefined) throw new Error(`unsupported alert expression: ${expression}`)
  if (values.length === 0 && otherwise === undefined) return false
  const value =
    aggregation === 'sum'
      ? values.reduce((sum, each) => sum + each, 0)
      : Math[aggregation as 'min' | 'max'](...values)
  if (comparison === '!=') return value !== Number(threshold)
  return comparison === '>' ? value > Number(threshold) : value < Number(threshold)
}

/** Returns the concatenated metrics of all running nodes. */
async function scrape({ nodes }: LocalClusterStatus): Promise<string> {
  const texts = nodes
    .filter(({ state }) => state === 'running')
    .map(async ({ http }) => (await fetch(`http://${http}/metrics`)).text())
  return (await Promise.all(texts)).join('\n')
}

test('a dashboard legend distinguishes the processes of a node, unless its query aggregates them', () => {
  const dashboard = readFileSync('cluster/monitoring/grafana.json', 'utf8')
  const targets = [...dashboard.matchAll(/"expr": "(.*)",\s*"legendFormat": "(.*)"/g)]
  const single = targets.filter(([, query = '']) => !/\b(sum|min|max)\b/.test(query))
  expect(single.length).toBeGreaterThan(0)
  // Each process has separate directories, so that label also distinguishes them.
  for (const [, , legend] of single) expect(legend).toMatch(/\{\{(process|directory)\}\}/)
})
