/** Runs `promtool test rules` on the unchanged rules: when each alert fires, and which harmless cases it ignores. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { stringify } from 'yaml'
import { alertRules, alertsPath } from '../processes/monitoring-files.ts'
import { isInstalled, outputOf } from './external-programs.ts'

interface Case {
  /** The alert's name without `Sluice`. */
  readonly alert: string
  readonly name: string
  /** One value per minute, in promtool's notation: `a+bxN` is a, followed by N steps of b. */
  readonly series: Readonly<Record<string, string>>
  /** The first minute in which the alert fires. If absent, it never fires. */
  readonly firesAt?: number | undefined
}

const minuteCount = 60
const controllers = 'kafka_controller_kafkacontroller_activecontrollercount'
const certificate = 'sluice_certificate_expiry_timestamp_seconds'
const day = 86_400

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

function backup(age: string): Case['series'] {
  return { sluice_backup_restore_point_age_seconds: age, sluice_backup_interval_seconds: '300x60' }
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
  ...casesOf('CertificateExpiring', [
    ['14 days before', { [certificate]: `${14 * day + 570}x60` }, 15],
    ['expired', { [certificate]: '0x60' }, 5],
    ['renewed', { [certificate]: `${day}x3 ${90 * day}x60` }],
  ]),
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
  ]),
  ...gaugeCases('MirrorStopped', 'sluice_mirror_stopped', {}),
  ...gaugeCases('MirrorWaiting', 'sluice_mirror_waiting', { forMinutes: 5 }),
  ...gaugeCases('MirrorLag', 'sluice_mirror_lag_seconds', { good: 900, bad: 901, forMinutes: 5 }),
]

/** Expects that the alert has not fired before `firesAt`, and fires then. */
function promtoolTest({ alert, name, series, firesAt }: Case): object {
  const firing = `ALERTS{alertname="Sluice${alert}",alertstate="firing"}`
  const at = (minute: number, samples: readonly object[]): object => ({
    expr: `count(max_over_time(${firing}[2h]))`,
    eval_time: `${minute}m`,
    exp_samples: samples,
  })
  return {
    name: `${alert}: ${name}`,
    interval: '1m',
    input_series: Object.entries(series).map(([key, values]) => ({ series: key, values })),
    promql_expr_test:
      firesAt === undefined
        ? [at(minuteCount, [])]
        : [at(firesAt - 1, []), at(firesAt, [{ labels: '{}', value: 1 }])],
  }
}

test('every alert has a case in which it fires, and one in which it does not', () => {
  for (const { alert } of alertRules()) {
    const own = cases.filter((each) => `Sluice${each.alert}` === alert)
    expect(new Set(own.map(({ firesAt }) => firesAt === undefined)).size, alert).toBe(2)
  }
})

test.skipIf(!isInstalled('promtool', '--version'))(
  'each alert fires when it should, and only then (skipped without promtool)',
  async ({ onTestFinished }) => {
    const directory = mkdtempSync(join(tmpdir(), 'sluice-promtool-'))
    onTestFinished(() => {
      rmSync(directory, { recursive: true })
    })
    const file = join(directory, 'tests.yaml')
    const tests = cases.map(promtoolTest)
    writeFileSync(file, stringify({ rule_files: [alertsPath], evaluation_interval: '1m', tests }))
    expect(await outputOf('promtool', ['test', 'rules', file], { limitMs: 300_000 })).toContain(
      'SUCCESS',
    )
  },
)
