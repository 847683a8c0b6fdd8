/**
 * The disaster recovery drill against a real S3-compatible server. Runs in `npm run interop` if SeaweedFS is installed
 * (see `../processes/s3-server.ts`). `test/sim/scenarios/backup` has the applications and the rules.
 */
import { randomUUID } from 'node:crypto'
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { seededRandom } from '../../src/base/random.ts'
import { openObjectStore } from '../../src/features/tiered-storage/host/open-store.ts'
import { systemClock } from '../../src/host/system/system-clock.ts'
import { checkIncluded, checkResumed } from '../sim/scenarios/backup/drill-rules.ts'
import { Drill, drillTopics, readDrillTopics, rowsConfig } from '../sim/scenarios/backup/drill.ts'
import { checkPoint, openPoint } from '../sim/scenarios/backup/point-checker.ts'
import { until } from '../chaos/until.ts'
import { sluice } from '../processes/command.ts'
import { hasS3Server, s3Credentials, startS3Server } from '../processes/s3-server.ts'
import { longFetchTimeout, startTemporaryCluster } from '../processes/temporary-cluster.ts'

const clock = systemClock()
const small = [
  longFetchTimeout,
  ...[
    'offsets.topic',
    'transaction.state.log',
    'share.coordinator.state.topic',
    'scheduled.topic',
  ].map((topic) => `${topic}.num.partitions=3`),
]

function drillOn(bootstrap: string): Drill {
  const newClient = (): Client => new Client({ bootstrap })
  return new Drill({ newClient, clock, random: seededRandom('drill'), pauseMsMax: 10 })
}

test.runIf(process.env['INTEROP'] === 'all' && hasS3Server())(
  'after the loss of every disk under load, one command restores Streams, a queue and a group (skipped without weed)',
  async () => {
    await using server = await startS3Server()
    const [url, endpoint] = [`s3://${server.bucket}/${randomUUID()}`, server.directEndpoint]
    const cli = async (...args: readonly string[]) =>
      sluice(['backup', ...args, '--store', url, '--endpoint', endpoint], { env: s3Credentials })
    const store = [`remote.log.storage.url=${url}`, `remote.log.storage.endpoint=${endpoint}`]
    const set = [...small, ...store, 'backup.topics=.*', 'backup.interval.ms=2000']
    let acknowledged: readonly string[]
    {
      await using source = await startTemporaryCluster({ set })
      await using client = new Client({ bootstrap: source.bootstrap })
      for (const { name, partitionCount: partitions } of drillTopics)
        await client.admin.createTopic(name, {
          partitions,
          config: name === 'rows' ? rowsConfig : {},
        })
      const drill = drillOn(source.bootstrap)
      drill.startWriters()
      drill.startApplications()
      await until('the applications are under load', 120_000, async () => {
        const [totals] = await client.admin.listOffsets('totals', { type: 'latest' })
        return (drill.committed.length >= 100 && (totals?.offset ?? 0) > 0) || undefined
      })
      acknowledged = [...drill.committed]
      const loadedAtMs = Date.now()
      await until('a restore point is taken under load', 120_000, async () =>
        (JSON.parse((await cli('status', '--json')).stdout) as { atMs: number }[]).find(
          ({ atMs }) => atMs > loadedAtMs,
        ),
      )
      await Promise.all(source.status.nodes.map(async ({ id }) => source.cluster.kill(id)))
      drill.abandon()
    }
    expect(await cli('verify')).toMatchObject({ status: 0 })
    const bucket = await openObjectStore({ url, endpoint, region: '' })
    const backedUp = await checkPoint(await openPoint(bucket, clock, -1))
    expect(backedUp.violations).toEqual([])

    await using target = await startTemporaryCluster({ set })
    const restored = await cli('restore', '--whole-cluster', '--bootstrap', target.bootstrap)
    expect(restored).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('groups: 2, queues: 1') as unknown,
    })
    await using client = new Client({ bootstrap: target.bootstrap })
    const topics = await readDrillTopics(client)
    expect(checkIncluded(topics, acknowledged)).toEqual([])
    for (const name of ['debits', 'credits', 'totals', 'notes', 'rows'])
      expect(new Set(topics.get(name)), name).toEqual(new Set(backedUp.topics.get(name)))
    const drill = drillOn(target.bootstrap)
    drill.startApplications()
    const violations = async () => checkResumed(await readDrillTopics(client))
    await expect.poll(violations, { timeout: 120_000, interval: 1000 }).toEqual([])
    await drill.stop()
    expect(await violations()).toEqual([])
  },
  400_000,
)
