/** Tests the index of `__scheduled` with a batch that this release cannot decode. */
import { expect, test } from 'vitest'
import { epoch, offset } from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { keyTypes } from '../../../../../src/features/queues/core/schedule/records.ts'
import { ScheduleIndex } from '../../../../../src/features/queues/broker/schedule/schedule-index.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'

test('the replay stops at a batch that cannot be decoded, instead of skipping its records', async () => {
  await onCluster(1, async ({ cluster }) => {
    const options = { ports: cluster.clientPorts(), path: '/index/0', onStamp: () => undefined }
    const index = await ScheduleIndex.open(options)
    const stampAt = (at: number, valueBytes: number): Uint8Array =>
      encodeBatch({
        records: [
          { key: Uint8Array.of(keyTypes.stamp), value: new Uint8Array(valueBytes), timestampMs: 0 },
        ],
        baseOffset: offset(at),
        leaderEpoch: epoch(0),
      })
    await index.replay([stampAt(0, 16)])
    await expect(index.replay([stampAt(1, 3), stampAt(2, 16)])).rejects.toThrow(
      'the batch at offset 1 cannot be decoded',
    )
    expect(index.position().end).toBe(1)
    await index.close()
  })
})
