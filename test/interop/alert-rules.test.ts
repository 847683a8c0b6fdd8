/**
 * Runs `promtool test rules` on the unchanged rules and dashboard queries, with one sample per minute: when each alert
 * fires, which harmless cases it ignores, and that each query has data.
 */
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { metricCatalog } from '../../src/ports/metric-catalog.ts'
import { alertRules, dashboardQueries } from '../processes/monitoring-files.ts'
import { hasPromtool, testRules } from './promtool.ts'

interface Case {
  /** The alert's name without `Sluice`. */
  readonly alert: string
  readonly name: string
  /** One value per minute, in promtool's notation: `a+bxN` is a, followed by N steps of b. */
  readonly series: Readonly<Record<string, string>>
  /** The first minute in which the alert fires. If absent, it never fires. */
  readonly firesAt?: number | undefined
  /** The alert then fires in every minute until the end. */
  readonly keepsFiring?: true
}

const minuteCount = 60
const controllers = 'kafka_controller_kafkacontroller_activecontrollercount'
const certificate = 'sluice_certificate_expiry_timestamp_seconds'
const day = 86_400
const age = 'sluice_backup_restore_point_age_seconds'
const unknown = (count: number): string => 'Inf '.repeat(count)

/** The cases of a gauge that is normally `good`: a fault from minute 10 on, and a fault that ends too soon. */
function gaugeCases(
  alert: string,
  metric: string,
  { good = 0, bad = 1, forMinutes = 1 },
): readonly Case[] {
  const healthy = `${good}x9`
  const brief = `${healthy} ${`${bad} `.repeat(forMinutes)}${good}x60`
  return [
    { alert, name: metric, series: { [metric]: `${healthy} ${bad}x60` }, firesAt: 10 + forMinutes },
    { alert, name: `${metric}, briefly`, series: { [metric]: brief } },
  ]
}

function disk(free: string): Case['series'] {
  return {
    sluice_log_directory_free_bytes: free,
    sluice_log_directory_reserve_bytes: '50x60',
    sluice_log_directory_total_bytes: '1000x60',
  }
}

function group(lag: string, committed: string, instance = 'a'): Case['series'] {
  const labels = `{consumergroup="g",topic="t",partition="0",instance="${instance}"}`
  return {
    [`kafka_consumergroup_lag${labels}`]: lag,
    [`kafka_consumergroup_current_offset${labels}`]: committed,
  }
}

/** The ages that each broker reports. */
function backup(...ages: readonly string[]): Case['series'] {
  const series = ages.map((values, index) => [`${age}{instance="${index}"}`, values] as const)
  return { ...Object.fromEntries(series), sluice_backup_interval_seconds: '300x60' }
}

function healthCases(
  alert: string,
  duty: string,
  condition: string,
  forMinutes: number,
): readonly Case[] {
  return gaugeCases(alert, `sluice_health_problems{duty="${duty}",condition="${condition}"}`, {
    forMinutes,
  })
}

function casesOf(alert: string, rows: readonly [string, Case['series'], number?][]): Case[] {
  return rows.map(([name, series, firesAt]) => ({ alert, name, series, firesAt }))
}

const cases: readonly Case[] = [
  ...gaugeCases('PartitionsOffline', 'kafka_controller_kafkacontroller_offlinepartitionscount', {}),
  ...gaugeCases('NoController', controllers, { good: 1, bad: 0 }),
  ...casesOf('NoController', [['no node responds', { [controllers]: '1x9 stale' }, 11]]),
  ...gaugeCases('WritesRefused', 'kafka_server_replicamanager_underminisrpartitioncount', {}),
  ...gaugeCases('UnderReplicated', 'kafka_server_replicamanager_underreplicatedpartitions', {
    forMinutes: 5,
  }),
  ...gaugeCases('BrokerDemoted', 'sluice_broker_demoted{node_id="2",cause="slow-disk"}', {}),
  ...casesOf('BrokerDemoted', [
    ['by an operator', { 'sluice_broker_demoted{cause="operator"}': '1x60' }],
  ]),
  ...gaugeCases('DiskHung', 'sluice_directory_hung_seconds', { bad: 12 }),
  ...gaugeCases('DiskFull', 'sluice_log_directory_takes_records', { good: 1, bad: 0 }),
  ...casesOf('DiskFilling', [
    ['near the reserve', disk('149x60'), 10],
    ['well used, but steady', disk('151x60')],
    ['reaches the reserve within 4 hours', disk('490-2x60'), 11],
    ['fills slowly', disk('490-1x60')],
    ['a burst on an empty disk', disk('1000-8x60')],
    [
      'the disk of a controller',
      {
        sluice_metadata_directory_free_bytes: '99x60',
        sluice_metadata_directory_total_bytes: '1000x60',
      },
      10,
    ],
  ]),
  ...casesOf('ConsumerLag', [
    ['stopped', group('50x60', '7x60'), 15],
    ['too slow', group('0+50x60', '0+100x60'), 26],
    ['a large lag that is seconds of work', group('100000x60', '0+1000000x60')],
    ['idle behind a transaction marker', group('1x60', '7x60')],
    ['a burst after an idle time', group('0x19 9000-3000x3 0x40', '0x19 0+3000x3 9000x40')],
    [
      'the coordinator moves',
      { ...group('50x12 stale', '7x12 stale'), ...group('_x13 50x60', '_x13 7x60', 'b') },
      15,
    ],
  ]),
  ...gaugeCases('ClockSkewed', 'sluice_clock_skew_seconds{node_id="2"}', { bad: -61 }),
  ...healthCases('TimeUnconfirmed', 'clocks', 'unconfirmed', 1),
  ...casesOf('RecordsMissed', [
    ['seen in one scrape', { sluice_consumergroup_missed_records: '0x4 100 0x55' }, 6],
    ['only a transaction marker', { sluice_consumergroup_missed_records: '1x60' }],
  ]),
  ...casesOf('CertificateExpiring', [
    ['14 days before', { [certificate]: `${14 * day + 570}x60` }, 15],
    ['expired', { [certificate]: '0x60' }, 5],
    ['renewed', { [certificate]: `${day}x3 ${90 * day}x60` }],
  ]),
  ...gaugeCases('HandshakeFailing', 'sluice_certificate_handshake_problems', { forMinutes: 5 }),
  ...gaugeCases('ObjectStoreFailing', 'sluice_object_store_failing_seconds', { forMinutes: 5 }),
  ...gaugeCases('ObjectStoreFailing', 'sluice_object_store_affected_topics', { forMinutes: 5 }),
  ...gaugeCases('UploadLag', 'sluice_object_store_upload_lag_seconds', {
    good: 1800,
    bad: 1801,
    forMinutes: 5,
  }),
  ...casesOf('BackupStale', [
    ['no new restore point', backup('0+60x60'), 21],
    ['one slow upload', backup('0+60x17 0x60')],
    ['the clock of one broker is minutes ahead', backup('800x60', '1000x60')],
    ['one broker cannot tell', backup('0x60', unknown(61))],
    ['a broker starts', backup(`0x9 ${unknown(2)} 0x50`)],
  ]),
  ...casesOf('BackupStale', [
    ['never succeeded', backup(unknown(61)), 5],
    [
      'a broker restarts while the store is down',
      backup('86400+60x60', `86400+60x19 ${unknown(41)}`),
      5,
    ],
    [
      'a broker of release 0.3.3 restarts and reports its uptime',
      backup('86400+60x60', '86400+60x19 0+60x40'),
      5,
    ],
    [
      'the only broker restarts while the store is down',
      {
        ...backup(`86400+60x19 stale _ ${unknown(39)}`),
        sluice_backup_interval_seconds: '300x19 stale _ 300x39',
      },
      5,
    ],
  ]).map((each) => ({ ...each, keepsFiring: true as const })),
  ...healthCases('BackupFailing', 'backups', 'failing', 10),
  ...healthCases('BackupUnusable', 'backups', 'empty', 5),
  ...healthCases('BackupUnusable', 'backups', 'corrupt', 5),
  ...healthCases('BackupPartial', 'backups', 'partial', 15),
  ...gaugeCases('ErasureOverdue', 'sluice_erasure_overdue_bytes', { forMinutes: 5 }),
  ...healthCases('ReplicaDiverged', 'replication', 'diverged', 1),
  ...healthCases('RecordsLost', 'replication', 'lost', 1),
  ...healthCases('ReplicaCorrupt', 'replication', 'corrupt', 5),
  ...casesOf('CorruptionRepaired', [
    ['a new repair', { sluice_log_repaired_ranges_total: '3x9 4x60' }, 11],
    ['old repairs', { sluice_log_repaired_ranges_total: '3x60' }],
    ['a restart', { sluice_log_repaired_ranges_total: '3x9 0x60' }],
  ]),
  ...healthCases('RestoreUnfinished', 'restores', 'unfinished', 30),
  ...healthCases('MirrorPartial', 'mirrors', 'partial', 15),
  ...healthCases('ScheduleBlocked', 'schedules', 'blocked', 5),
  ...healthCases('ScheduleSkipped', 'schedules', 'skipped', 1),
  ...healthCases('QueuePastRetention', 'queues', 'past-retention', 15),
  ...healthCases('QueueNearSizeLimit', 'queues', 'near-size-limit', 1),
  ...healthCases('QueueLookaheadFull', 'queues', 'lookahead-full', 15),
  ...healthCases('QueueLookaheadFull', 'queues', 'lookahead-paused', 15),
  ...healthCases('TableFailing', 'tables', 'failing', 5),
  ...healthCases('TableFailing', 'tables', 'offline', 5),
  ...healthCases('TablePaused', 'tables', 'paused', 1),
  ...healthCases('TableLag', 'tables', 'behind', 5),
  ...casesOf('TableInvalidRows', [
    ['a new invalid row', { sluice_table_invalid_rows: '3x9 4x60' }, 11],
    ['old invalid rows', { sluice_table_invalid_rows: '3x60' }],
    ['a rebuild', { sluice_table_invalid_rows: '3x9 0x60' }],
  ]),
  ...gaugeCases('ScheduledDeadLetters', 'sluice_scheduled_dead_letters', { forMinutes: 5 }),
  ...gaugeCases('ScheduledLate', 'sluice_scheduled_late_seconds', {
    good: 60,
    bad: 61,
    forMinutes: 5,
  }),
  ...gaugeCases('MirrorStopped', 'sluice_mirror_stopped', {}),
  ...gaugeCases('MirrorWaiting', 'sluice_mirror_waiting', { forMinutes: 5 }),
  ...gaugeCases('MirrorLag', 'sluice_mirror_lag_seconds', { good: 900, bad: 901, forMinutes: 5 }),
]

/** Expects that the alert has not fired before `firesAt`, and fires then. */
function promtoolTest({ alert, name, series, firesAt, keepsFiring }: Case): object {
  const firing = `ALERTS{alertname="Sluice${alert}",alertstate="firing"}`
  const at = (minute: number, samples: readonly object[]): object => ({
    expr: `count(max_over_time(${firing}[2h]))`,
    eval_time: `${minute}m`,
    exp_samples: samples,
  })
  const throughout = (fromMinute: number): object => ({
    expr: `sum(count_over_time(${firing}[2h]))`,
    eval_time: `${minuteCount}m`,
    exp_samples: [{ labels: '{}', value: minuteCount - fromMinute + 1 }],
  })
  return {
    name: `${alert}: ${name}`,
    interval: '1m',
    input_series: Object.entries(series).map(([key, values]) => ({ series: key, values })),
    promql_expr_test:
      firesAt === undefined
        ? [at(minuteCount, [])]
        : [
            at(firesAt - 1, []),
            at(firesAt, [{ labels: '{}', value: 1 }]),
            ...(keepsFiring === true ? [throughout(firesAt)] : []),
          ],
  }
}

test('every alert has a case in which it fires, and one in which it does not', () => {
  for (const { alert } of alertRules()) {
    const own = cases.filter((each) => `Sluice${each.alert}` === alert)
    expect(new Set(own.map(({ firesAt }) => firesAt === undefined)).size, alert).toBe(2)
  }
})

test.skipIf(!hasPromtool())(
  'each alert fires when it should, and only then (skipped without promtool)',
  async () => {
    expect(await testRules(cases.map(promtoolTest))).toContain('SUCCESS')
  },
)

/** One rising series for each metric of the catalog, with every label. */
const everyMetric = Object.entries(metricCatalog).flatMap(([name, { type, labels }]) => {
  const own = labels.map((label) => `${label}="${label === 'request' ? 'produce' : 'x'}"`)
  const series = (suffix: string, ...more: readonly string[]): object => ({
    series: `${name}${suffix}{${[...own, ...more, 'instance="a"'].join()}}`,
    values: '1+1x20',
  })
  if (type !== 'histogram') return [series('')]
  return [
    series('_bucket', 'le="1"'),
    series('_bucket', 'le="+Inf"'),
    series('_sum'),
    series('_count'),
  ]
})

/** Between two scrapes, where a short range has the fewest samples. */
function hasData(query: string, expected: boolean): object {
  const samples = expected ? [{ labels: '{}', value: 1 }] : []
  return { expr: `count(count(${query}))`, eval_time: '10m50s', exp_samples: samples }
}

test.skipIf(!hasPromtool())(
  'every query of the dashboard and the manual has data at the default scrape interval of 60 s (skipped without promtool)',
  async () => {
    const manual = readFileSync('docs/operate/monitoring.md', 'utf8')
    const documented = Array.from(
      manual.matchAll(/`([^`\n]+\[\d+[smh]\][^`\n]+)`/g),
      ([, query = '']) => query,
    )
    expect(documented).not.toEqual([])
    const queries = [...dashboardQueries(), ...documented].map((query) => hasData(query, true))
    const tests = [{ interval: '1m', input_series: everyMetric, promql_expr_test: queries }]
    expect(await testRules(tests)).toContain('SUCCESS')
  },
)

test.skipIf(!hasPromtool()).each([
  ['kafka_consumergroup_lag', 'kafka_consumergroup_current_offset'],
  ['sluice_mirror_behind_offsets', 'sluice_mirror_waiting'],
])(
  'the panel of %s has a gap instead of a lower sum while a partition is unknown (skipped without promtool)',
  async (lag, always) => {
    const query = dashboardQueries().find((each) => each.includes(lag)) ?? ''
    const series = [`${always}{partition="0"`, `${always}{partition="1"`, `${lag}{partition="0"`]
    const input = series.map((each) => ({
      series: `${each},consumergroup="g",topic="t"}`,
      values: '1x20',
    }))
    const tests = [
      { interval: '1m', input_series: input, promql_expr_test: [hasData(query, false)] },
    ]
    expect(await testRules(tests)).toContain('SUCCESS')
  },
)
