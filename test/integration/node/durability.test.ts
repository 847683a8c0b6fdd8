/** Tests what each disk holds after a power loss. The disks are read directly, so replication cannot hide a loss. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../src/base/id.ts'
import { type PortableClient } from '../../portable-client.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { dataStorageSettings } from '../../../src/log/storage/storage-settings.ts'
import { type ClusterFixture, onCluster } from '../client/cluster-fixture.ts'

const partitions = [0, 1, 2]
const recordCount = 5
/** The end offsets of three partitions on three disks. */
const complete = Array.from({ length: 9 }, () => recordCount)

function slowDown({ cluster }: ClusterFixture, slowId: number | undefined): void {
  for (const { planned, machine } of cluster.nodes)
    if (planned.id === slowId)
      machine.disk.extraLatencyMs = (_, path) => (path.startsWith('/data') ? 100 : 0)
}

async function write(
  on: ClusterFixture,
  config: Record<string, string>,
  slowId?: number,
): Promise<void> {
  const client = on.newClient()
  await client.admin.createTopic('t', { partitions: partitions.length, config })
  await on.sleep(1000)
  slowDown(on, slowId)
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

/** Each call makes a coordinator write one record to its internal topic. */
const coordinatorWrites = {
  'offset commit': async (client: PortableClient, index: number) =>
    client.admin.groups.resetOffsets(`group-${index}`, 'earliest', { topic: 'empty' }),
  'transactional ID': async (client: PortableClient, index: number) =>
    client.producer({ transactionalId: `id-${index}` }).transaction(async () => Promise.resolve()),
}

test.for(
  Object.entries(coordinatorWrites).flatMap(([what, run]) =>
    [1, 2, 3].map((slowId) => ({ what, run, slowId })),
  ),
)(
  'by default, an acknowledged $what is on every disk, although disk $slowId is slow',
  async ({ run, slowId }) => {
    const settings = {
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
    }
    await onCluster(
      3,
      async (on) => {
        const client = on.newClient()
        await client.admin.createTopic('empty', { partitions: 1 })
        await run(client, 0) // creates the internal topic
        await on.sleep(1000)
        slowDown(on, slowId)
        for (let index = 1; index < recordCount; index++) await run(client, index)
        const ends = await endOffsetsAfterPowerLoss(on)
        expect(ends.filter((end) => end > 0)).toEqual([recordCount, recordCount, recordCount])
      },
      { settings },
    )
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
