/** Tests that `sluice doctor`, the console's overview and an alert all report every way in which a background duty fails. */
import { describe, expect, test } from 'vitest'
import { doctorViewOf } from '../../../../src/app/doctor/check-cluster.ts'
import { gatherCluster } from '../../../../src/app/doctor/gather-cluster.ts'
import { bannersOf } from '../../../../src/console/banners.ts'
import { dutyConditions } from '../../../../src/protocol/core/api/health.ts'
import { type DoctorView } from '../../../../src/protocol/http/core/views.ts'
import { hasPromtool, ruleTestsMsMax, testRules } from '../../../interop/promtool.ts'
import { alertRules } from '../../../processes/monitoring-files.ts'
import { type MirrorFixture, withKafkaSource } from '../../features/mirrors/mirror-fixture.ts'
import { onSchedule, secured } from '../../features/queues/schedule/schedule-fixture.ts'
import { storeSettings } from '../../features/tiered-storage/tiered/tiered-fixture.ts'
import { backUp, failures, mirror } from './duty-failures.ts'
import { type Failure } from './failure.ts'
import { corruptFirstReplica, scrubbing } from './replica-failures.ts'

const minuteCount = 32
const alertQueries = alertRules()
  .map(({ expr }) => expr)
  .join()
/** The scrapes of all cases, for one run of promtool. */
const ruleTests: object[] = []

async function onCluster(
  { brokerCount = 1, settings }: Partial<Failure>,
  work: (on: MirrorFixture) => Promise<void>,
): Promise<void> {
  const all = { ...storeSettings, 'scheduled.topic.num.partitions': '1', ...settings }
  await withKafkaSource(
    brokerCount,
    async (on) => {
      await on.client.admin.createTopic('orders', { assignments: [[brokerCount]] })
      await work(on)
    },
    all,
  )
}

async function doctor({ client }: MirrorFixture): Promise<DoctorView> {
  return doctorViewOf(await gatherCluster(client.admin))
}

/** Returns the last findings, after at most five minutes. */
async function doctorUntil(
  on: MirrorFixture,
  holds: (view: DoctorView) => boolean,
): Promise<DoctorView> {
  for (let left = 60; ; left--) {
    await on.brokers.sleep(5000)
    const view = await doctor(on)
    if (holds(view) || left === 0) return view
  }
}

function overviewOf({ findings }: DoctorView): ReturnType<typeof bannersOf> {
  return bannersOf({
    findings,
    brokers: [],
    groups: [],
    node: { hasController: true, unresponsiveBrokers: [], unreachableBrokers: [] },
  })
}

/** Scrapes the running nodes, and expects this alert if their metrics stay as they are. Without one, expects none. */
async function expectAlert(
  { brokers }: MirrorFixture,
  name: string,
  alert?: string,
): Promise<void> {
  const series: object[] = []
  for (const node of brokers.cluster.nodes.filter((each) => brokers.isRunning(each)))
    for (const metric of (await node.node?.metrics()) ?? [])
      for (const { labels, value } of alertQueries.includes(metric.name) ? metric.samples : []) {
        const pairs = Object.entries({ ...labels, instance: node.host }).map(
          ([key, text]) => `${key}="${text}"`,
        )
        const values = `${value === Infinity ? 'Inf' : value} `.repeat(minuteCount)
        series.push({ series: `${metric.name}{${pairs.join()}}`, values })
      }
  const selector = alert === undefined ? '' : `,alertname="Sluice${alert}"`
  const query = {
    // The comment names the case in promtool's output.
    expr: `group by (alertname) (ALERTS{alertstate="firing"${selector}}) # ${name}`,
    eval_time: `${minuteCount - 1}m`,
    exp_samples: alert === undefined ? [] : [{ labels: `{alertname="Sluice${alert}"}`, value: 1 }],
  }
  ruleTests.push({ interval: '1m', input_series: series, promql_expr_test: [query] })
}

describe.each(Object.entries(dutyConditions))('%s', (duty, conditions) => {
  const byCondition: Readonly<Record<string, readonly Failure[] | undefined>> =
    failures[duty as keyof typeof failures]

  describe.each(conditions)('%s', (condition) => {
    const cases = byCondition[condition] ?? []
    const findingOf = ({ findings }: DoctorView): DoctorView['findings'][number] | undefined =>
      findings.find((finding) => finding.check === duty && finding.condition === condition)

    test('has a case', () => {
      expect(cases).not.toEqual([])
    })

    test.each(cases)('is reported: $name', async (failure) => {
      await onCluster(failure, async (on) => {
        await failure.provoke(on)
        const view = await doctorUntil(on, (each) => findingOf(each) !== undefined)
        const { message = JSON.stringify(view.findings), ok } = findingOf(view) ?? {}
        expect(message).toMatch(failure.says)
        expect([ok, view.ok]).toEqual([false, false])
        expect(view.findings.filter((finding) => finding.check === duty && finding.ok)).toEqual([])
        const banners = overviewOf(view)
        expect(banners.flatMap((banner) => [banner.message, ...banner.details])).toContain(message)
        expect(banners.map(({ kind }) => kind)).not.toContain('healthy')
        await expectAlert(on, `${duty} ${condition}: ${failure.name}`, failure.alert)
        if (failure.repair === undefined) return
        await failure.repair(on)
        const repaired = await doctorUntil(on, (each) => each.ok)
        expect(repaired.findings.filter((finding) => !finding.ok)).toEqual([])
      })
    })
  })
})

test('a cluster on which every duty works passes, and says what it has checked', async () => {
  await onCluster({ brokerCount: 3 }, async (on) => {
    await on.client.admin.alterConfig(
      { type: 'topic', name: 'orders' },
      { 'remote.storage.enable': 'true' },
    )
    await on.client.admin.schedules.upsert('orders', 'tick', { everyMs: 1000, value: 'x' })
    await mirror(on)
    await backUp(on, 'orders', 5000)
    await on.brokers.sleep(15_000)
    const view = await doctor(on)
    expect(view.findings.slice(-4).map(({ check, ok }) => ok && check)).toEqual([
      'backups',
      'object-store',
      'mirrors',
      'schedules',
    ])
    expect(view.findings.at(-4)?.message).toMatch(/is \d s old and has 1 of 2 topics/)
    expect(overviewOf(view).map(({ kind }) => kind)).toEqual(['healthy', 'note'])
    expect(view.findings.filter(({ isNote }) => isNote)).toMatchObject([
      { check: 'replication-factor' },
    ])
    await expectAlert(on, 'healthy')
  })
})

test('a repaired range passes, with a note and a metric that report it', async () => {
  await onCluster({ brokerCount: 3, settings: scrubbing }, async (on) => {
    await corruptFirstReplica(on, [1, 2])
    await on.brokers.sleep(15_000)
    const { ok, findings } = await doctor(on)
    expect(ok).toBe(true)
    expect(findings.map(({ message }) => message).join()).toMatch(/repaired: 1 on broker 1\./)
    const metrics = (await on.brokers.node(1).node?.metrics()) ?? []
    const valueOf = (name: string) => metrics.find((one) => one.name === name)?.samples[0]?.value
    expect(valueOf('sluice_log_repaired_ranges_total')).toBe(1)
    expect(valueOf('sluice_log_corrupt_ranges')).toBe(0)
  })
})

test('a cluster without backups passes, with a note that says so', async () => {
  await onCluster({ settings: { 'remote.log.storage.url': '' } }, async (on) => {
    const view = await doctor(on)
    expect(view.ok).toBe(true)
    expect(overviewOf(view).map(({ kind }) => kind)).toEqual(['healthy', 'note'])
    expect(overviewOf(view)[1]?.message).toMatch(/^No backup is configured/)
  })
})

test('a caller learns of a problem, but not the names of topics and schedules that it may not describe', async () => {
  await onSchedule(
    1,
    async ({ client: { admin }, newClient, sleep }) => {
      await admin.schedules.upsert('jobs', 'payroll', { everyMs: 1000, value: 'x' })
      await admin.deleteTopic('jobs')
      await admin.acls.add([
        {
          principal: 'User:ann',
          operation: 'describe',
          resourceType: 'cluster',
          name: 'kafka-cluster',
        },
      ])
      await sleep(5000)
      const asUser = async (user: string): Promise<string> => {
        await using client = newClient({ clientId: `User:${user}` })
        return JSON.stringify(await client.admin.describeHealth(1))
      }
      expect(JSON.stringify(await admin.describeHealth(1))).toMatch(/blocked.*jobs.*payroll/)
      expect(await asUser('ann')).toContain('{"condition":"blocked","topics":[]}')
      await expect(asUser('bob')).rejects.toMatchObject({ code: 'CLUSTER_AUTHORIZATION_FAILED' })
    },
    secured,
  )
})

test.skipIf(!hasPromtool())(
  'the metrics of each case above fire its alert (skipped without promtool)',
  async () => {
    expect(ruleTests).not.toEqual([])
    expect(await testRules(ruleTests)).toContain('SUCCESS')
  },
  ruleTestsMsMax,
)
