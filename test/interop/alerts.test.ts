/**
 * Provokes faults on real nodes, and waits until a real Prometheus fires their alerts. Runs only in
 * `npm run interop`. Needs `prometheus`, SeaweedFS's `weed`, and root to mount a small disk.
 */
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { createCa, issueCertificate } from '../../src/host/tls/issue.ts'
import { dashboardQueries } from '../processes/monitoring-files.ts'
import { hasS3Server, type S3Server, startS3Server } from '../processes/s3-server.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { isInstalled } from './external-programs.ts'
import { type Prometheus, startPrometheus } from './prometheus.ts'

const isEnabled = process.env['INTEROP'] === 'all' && isInstalled('prometheus', '--version')
const polling = { timeout: 60_000, interval: 250 }
const dayMs = 86_400_000

async function scraping({ status }: TemporaryCluster): Promise<Prometheus> {
  return startPrometheus(status.nodes.map(({ http }) => http))
}

/** Waits until exactly these alerts fire. Their names are given without `Sluice`. */
async function expectFiring(prometheus: Prometheus, ...alerts: readonly string[]): Promise<void> {
  const firing = async (): Promise<readonly string[]> => {
    const found = await prometheus.query('count by (alertname) (ALERTS{alertstate="firing"})')
    return found.map(({ alertname = '' }) => alertname.replace('Sluice', '')).toSorted()
  }
  await expect.poll(firing, polling).toEqual(alerts.toSorted())
}

test.runIf(isEnabled)('lost nodes fire the availability alerts', async () => {
  await using running = await startTemporaryCluster({ set: ['broker.session.timeout.ms=3000'] })
  await using prometheus = await scraping(running)
  await using client = new Client({ bootstrap: running.bootstrap })
  const config = { 'min.insync.replicas': '3' }
  await client.admin.createTopic('all', { assignments: [[1, 2, 3]], config })
  await client.admin.createTopic('one', { assignments: [[3]] })
  await expectFiring(prometheus)
  await running.cluster.kill(3)
  await expectFiring(prometheus, 'PartitionsOffline', 'WritesRefused', 'UnderReplicated')
  for (const id of [1, 2]) await running.cluster.kill(id)
  await expectFiring(prometheus, 'NoController')
})

test.runIf(isEnabled)('a broker that keeps crashing fires the demotion alert', async () => {
  await using running = await startTemporaryCluster({ set: ['broker.demotion.recovery.ms=60000'] })
  await using prometheus = await scraping(running)
  await using client = new Client({ bootstrap: running.bootstrap })
  const isFenced = async () => (await client.admin.describeCluster()).brokers[2]?.isFenced
  for (let count = 0; count < 3; count++) {
    await running.cluster.kill(3)
    await expect.poll(isFenced, polling).toBe(true)
    await running.cluster.start(3)
    await expect.poll(isFenced, polling).toBe(false)
  }
  await expectFiring(prometheus, 'BrokerDemoted')
})

test.runIf(isEnabled)(
  'a paused table, its invalid row and a broken warehouse fire the table alerts',
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 1 })
    await using prometheus = await scraping(running)
    await using client = new Client({ bootstrap: running.bootstrap })
    const config = {
      'sluice.iceberg.mode': 'string',
      'sluice.iceberg.invalid.records': 'pause',
      'sluice.iceberg.commit.interval.ms': '1000',
    }
    await client.admin.createTopic('orders', { partitions: 1, config })
    await client.producer().send('orders', { value: Uint8Array.of(0xff) })
    await expectFiring(prometheus, 'TablePaused')
    await client.admin.tables.resume('orders')
    await expectFiring(prometheus, 'TableInvalidRows')
    await expectFiring(prometheus)

    // Every write to a directory starts in this one.
    const internal = join(running.dir, 'warehouse/.sluice')
    rmSync(internal, { recursive: true })
    writeFileSync(internal, '')
    await client.producer().send('orders', { value: 'tea' })
    await expectFiring(prometheus, 'TableFailing')
    rmSync(internal)
    await expectFiring(prometheus)
  },
)

test.runIf(isEnabled)('each way in which a schedule fails to deliver fires an alert', async () => {
  await using running = await startTemporaryCluster({ set: ['broker.session.timeout.ms=3000'] })
  await using prometheus = await scraping(running)
  await using client = new Client({ bootstrap: running.bootstrap })
  const { admin } = client
  const fires = async (alert: string): Promise<void> => {
    const query = `ALERTS{alertname="Sluice${alert}",alertstate="firing"}`
    await expect.poll(async () => prometheus.query(query), polling).not.toEqual([])
  }
  for (const topic of ['deleted', 'compacted', 'kept'])
    await admin.createTopic(topic, { assignments: [[3]] })
  await admin.schedules.upsert('deleted', 'tick', { everyMs: 1000, value: 'x' })
  await expectFiring(prometheus)
  await admin.deleteTopic('deleted')
  await fires('ScheduleBlocked')
  await client.producer().send('compacted', { value: 'no key', delayMs: 5000 })
  await admin.alterConfig({ type: 'topic', name: 'compacted' }, { 'cleanup.policy': 'compact' })
  await fires('ScheduledDeadLetters')
  await admin.schedules.upsert('kept', 'tick', { everyMs: 1000, catchUpMs: 0, value: 'x' })
  await running.cluster.kill(3)
  await fires('ScheduledLate')
  for (const id of [1, 2]) await running.cluster.kill(id)
  await fires('NoController')
  await Promise.all([1, 2, 3].map(async (id) => running.cluster.start(id)))
  await fires('ScheduleSkipped')
})

describe.runIf(isEnabled && hasS3Server() && process.getuid?.() === 0)('on one node', () => {
  const cleanup = new AsyncDisposableStack()
  const ca = createCa({ name: 'ca', nowMs: Date.now(), validMs: 365 * dayMs })
  let disk: string
  let store: S3Server
  let source: TemporaryCluster
  let client: Client
  let prometheus: Prometheus

  function issue(days: number): void {
    const spec = { name: 'node', hosts: ['127.0.0.1'], nowMs: Date.now(), validMs: days * dayMs }
    const { certificate, key } = issueCertificate(ca, spec)
    writeFileSync(join(disk, 'node.pem'), certificate + key)
  }

  async function produce(to: Client, topic: string, count: number): Promise<void> {
    await using producer = to.producer({ compression: 'none' })
    for (let index = 0; index < count; index++)
      await producer.send(topic, { value: new Uint8Array(1000) })
  }

  beforeAll(async () => {
    disk = mkdtempSync(join(tmpdir(), 'sluice-disk-'))
    cleanup.defer(() => {
      rmSync(disk, { recursive: true, force: true })
    })
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=400m', 'tmpfs', disk])
    cleanup.defer(() => {
      execFileSync('umount', ['-l', disk])
    })
    issue(90)
    writeFileSync(join(disk, 'ca.pem'), ca.certificate)
    store = cleanup.use(await startS3Server())
    source = cleanup.use(await startTemporaryCluster({ nodeCount: 1 }))
    const set = [
      ...[`log.dirs=${disk}/data`, `metadata.log.dir=${disk}/metadata`],
      ...['log.dir.reserve.bytes=36000000', 'offsets.topic.num.partitions=1'],
      'listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL',
      ...[`ssl.keystore.location=${disk}/node.pem`, `ssl.truststore.location=${disk}/ca.pem`],
      `remote.log.storage.url=s3://${store.bucket}/alerts`,
      `remote.log.storage.endpoint=${store.endpoint}`,
      ...['remote.log.manager.task.interval.ms=500', 'remote.log.upload.interval.ms=2000'],
    ]
    const running = cleanup.use(await startTemporaryCluster({ nodeCount: 1, set }))
    client = cleanup.use(new Client({ bootstrap: running.bootstrap, tls: { ca: ca.certificate } }))
    prometheus = cleanup.use(await scraping(running))
  }, 300_000)

  afterAll(async () => cleanup.disposeAsync())

  test('a group that stops consuming fires an alert, until it has caught up', async () => {
    await expectFiring(prometheus)
    await client.admin.createTopic('orders', { partitions: 1 })
    await produce(client, 'orders', 20)
    await client.admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
    await expectFiring(prometheus, 'ConsumerLag')
    await client.admin.deleteRecords('orders', [{ partition: 0, before: 20 }])
    await expectFiring(prometheus, 'RecordsMissed')
    await client.admin.groups.resetOffsets('billing', 'latest', { topic: 'orders' })
    await expectFiring(prometheus)
  })

  test('a certificate that expires soon fires an alert, until it is renewed', async () => {
    issue(13)
    await expectFiring(prometheus, 'CertificateExpiring')
    issue(90)
    await expectFiring(prometheus)
  })

  test('a certificate that the node rejects fires an alert, until it is replaced', async () => {
    issue(-0.01)
    await expectFiring(prometheus, 'HandshakeFailing')
    issue(90)
    await expectFiring(prometheus)
  })

  test('an unavailable object store fires its alerts, until the records are uploaded', async () => {
    const config = { 'remote.storage.enable': 'true' }
    await client.admin.createTopic('tiered', { partitions: 1, config })
    store.faults = () => 'busy'
    await produce(client, 'tiered', 1)
    await expectFiring(prometheus, 'ObjectStoreFailing', 'UploadLag')
    store.faults = () => undefined
    await expectFiring(prometheus)
  })

  test('an unavailable object store fires the backup alert, until a restore point is taken', async () => {
    const cluster = { type: 'cluster', name: '' } as const
    await client.admin.alterConfig(cluster, {
      'backup.topics': 'orders',
      'backup.interval.ms': '1000',
    })
    const stale = async () =>
      prometheus.query('ALERTS{alertname="SluiceBackupStale",alertstate="firing"}')
    await expect
      .poll(async () => prometheus.query('sluice_backup_interval_seconds'), polling)
      .not.toEqual([])
    await expectFiring(prometheus)
    store.faults = () => 'busy'
    await expect.poll(stale, polling).not.toEqual([])
    store.faults = () => undefined
    await expectFiring(prometheus)
    // Backups stay enabled for the dashboard's queries.
    await client.admin.alterConfig(cluster, { 'backup.interval.ms': undefined })
  })

  test('an empty selection, a partial restore point and an unfinished restore fire their alerts', async () => {
    const set = async (configs: Readonly<Record<string, string | undefined>>): Promise<void> =>
      client.admin.alterConfig({ type: 'cluster', name: '' }, configs)
    await set({ 'backup.topics': 'misspelled' })
    await expectFiring(prometheus, 'BackupUnusable')
    await set({ 'backup.topics': 'orders|tiered' })
    await expectFiring(prometheus, 'BackupPartial')
    await set({
      'backup.topics': 'orders',
      'backup.interval.ms': '1000',
      'backup.restore.from': 'series/1',
    })
    await expectFiring(prometheus, 'RestoreUnfinished', 'BackupFailing', 'BackupStale')
    await set({ 'backup.interval.ms': undefined, 'backup.restore.from': undefined })
    await expectFiring(prometheus)
  })

  test('a throttled mirror, a lost source and a recreated topic fire the mirror alerts', async () => {
    await using from = new Client({ bootstrap: source.bootstrap })
    await from.admin.createTopic('mirrored', { partitions: 1 })
    await produce(from, 'mirrored', 100)
    const mirror = { from: source.bootstrap, topics: 'mirrored', syncMs: 1000 }
    await client.admin.mirrors.start({ ...mirror, bytesPerSecondMax: 1000 })
    await expectFiring(prometheus, 'MirrorLag')
    await client.admin.mirrors.start(mirror)
    await expectFiring(prometheus)

    await source.cluster.kill(1)
    await expectFiring(prometheus, 'MirrorWaiting', 'MirrorLag')
    await source.cluster.start(1)
    await expectFiring(prometheus)

    await client.admin.mirrors.start({ ...mirror, topics: 'mirrored|orders' })
    await from.admin.createTopic('orders', { partitions: 1 })
    await expectFiring(prometheus, 'MirrorPartial')
    await client.admin.mirrors.start(mirror)
    await expectFiring(prometheus)

    await from.admin.deleteTopic('mirrored')
    await from.admin.createTopic('mirrored', { partitions: 1 })
    await expectFiring(prometheus, 'MirrorStopped', 'MirrorLag')
    await client.admin.mirrors.restart('mirrored')
    await expectFiring(prometheus)
  })

  test('every dashboard query has a result, with a table and the features enabled above', async () => {
    const config = { 'sluice.iceberg.mode': 'string', 'sluice.iceberg.commit.interval.ms': '1000' }
    await client.admin.createTopic('table', { partitions: 1, config })
    await produce(client, 'table', 1)
    for (const query of dashboardQueries())
      await expect
        .poll(async () => prometheus.query(query), { ...polling, message: query })
        .not.toEqual([])
  })

  test('a filling disk fires an alert while writes still succeed, and another when they stop', async () => {
    const fill = (name: string, freeBytes: number): void => {
      const { bavail, bsize } = statfsSync(disk)
      execFileSync('fallocate', ['-l', String(bavail * bsize - freeBytes), join(disk, name)])
    }
    fill('first', 70e6)
    await expectFiring(prometheus, 'DiskFilling')
    await produce(client, 'orders', 1)
    fill('second', 20e6)
    await expectFiring(prometheus, 'DiskFilling', 'DiskFull')
    for (const name of ['first', 'second']) rmSync(join(disk, name))
    await expectFiring(prometheus)
  })
})
