/** Tests what each disk holds after a power loss. The disks are read directly, so replication cannot hide a loss. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../src/base/id.ts'
import { LogDirectory } from '../../../../src/engine/storage/log-directory.ts'
import { dataStorageSettings } from '../../../../src/engine/storage/storage-settings.ts'
import { type ClusterFixture, onCluster } from '../client/cluster-fixture.ts'

const partitions = [0, 1, 2]
const recordCount = 5
/** The end offsets of three partitions on three disks. */
const complete = Array.from({ length: 9 }, () => recordCount)

async function write(
  on: ClusterFixture,
  config: Record<string, string>,
  slowId?: number,
): Promise<void> {
  const client = on.newClient()
  await client.admin.createTopic('t', { partitions: partitions.length, config })
  await on.sleep(1000)
  for (const { planned, machine } of on.cluster.nodes)
    if (planned.id === slowId)
      machine.disk.extraLatencyMs = (_, path) => (path.startsWith('/data') ? 100 : 0)
  const producer = client.producer()
  for (const partition of partitions)
    for (let count = 0; count < recordCount; count++)
      await producer.send('t', { partition, value: 'x'.repeat(5000) })
}

async function endOffsetsAfterPowerLoss({ cluster }: ClusterFixture): Promise<readonly number[]> {
  for (const node of cluster.nodes) cluster.stop(node, 'power-loss')
  const ends: number[] = []
  for (const { machine, planned, settings } of cluster.nodes) {
    const directory = await LogDirectory.open({
      ports: machine.start().ports,
      clusterId: cluster.clusterId,
      nodeId: nodeId(planned.id),
      path: '/data',
      settings: dataStorageSettings(settings),
    })
    ends.push(...directory.logs().map((log) => log.endOffset()))
    await directory.close()
  }
  return ends
}

test.each([1, 2, 3])(
  'by default, an acknowledged record is on every disk, although disk %i is slow',
  async (slowId) => {
    await onCluster(3, async (on) => {
      await write(on, {}, slowId)
      expect(await endOffsetsAfterPowerLoss(on)).toEqual(complete)
    })
  },
)

test.each([{ flush: 'interval' }, { 'flush.messages': '2' }])(
  'with %j, a record is on every disk after a second',
  async (config) => {
    await onCluster(3, async (on) => {
      await write(on, config)
      await on.sleep(1050)
      expect(await endOffsetsAfterPowerLoss(on)).toEqual(complete)
    })
  },
)

test.each([{ flush: 'interval' }, { 'flush.messages': '2' }])(
  'with %j, an acknowledgement does not wait for a sync',
  async (config) => {
    await onCluster(3, async (on) => {
      await write(on, config)
      expect(Math.min(...(await endOffsetsAfterPowerLoss(on)))).toBeLessThan(recordCount)
    })
  },
)
