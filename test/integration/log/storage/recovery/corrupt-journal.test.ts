/**
 * Tests that a directory keeps accepting appends, and keeps them, after recovering from a corrupt or truncated journal.
 */
import { expect, test } from 'vitest'
import {
  clusterId,
  epoch,
  nodeId,
  offset,
  partitionIndex,
  topicId,
} from '../../../../../src/base/id.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import { SimMachine } from '../../../../../src/testkit/sim/runtime/sim-machine.ts'
import { SimScheduler } from '../../../../../src/testkit/sim/runtime/sim-scheduler.ts'
import {
  createBatch,
  createLog,
  smallStorage,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'
import { withFixture, sleepOutside, Writer } from '../../../../sim/crash-matrix.ts'

const identity = { clusterId: clusterId('AAAAAAAAAAAAAAAAAAAAAQ'), nodeId: nodeId(1) }
const name = { topicId: topicId('AAAAAAAAAAAAAAAAAAAAAw'), partition: partitionIndex(0) }

async function append(log: PartitionLog, count: number, leaderEpoch: number): Promise<void> {
  for (let done = 0; done < count; done++) {
    const value = new TextEncoder().encode(`value ${log.endOffset()} of ${leaderEpoch}`)
    await log.append(
      encodeBatch({
        records: [{ value, timestampMs: 1 }],
        baseOffset: log.endOffset(),
        leaderEpoch: epoch(leaderEpoch),
      }),
    )
  }
}

/** Flips a bit of the journal at the given text. */
function corrupt(machine: SimMachine, text: string): void {
  for (const path of machine.disk.filePaths()) {
    const entry = machine.disk.find(path)
    if (entry?.type !== 'file' || !path.endsWith('.journal')) continue
    const at = Buffer.from(entry.inode.read(0, entry.inode.size)).indexOf(text)
    if (at >= 0) machine.disk.flipBit(path, at)
  }
}

test('records appended after a corrupt metadata journal was truncated survive the next open', async () => {
  const sim = new SimScheduler({ seed: 1, host: openSimHost() })
  const machine = new SimMachine(sim, 'one')
  const open = async (): Promise<LogDirectory> => {
    machine.kill()
    const { ports } = machine.start()
    return LogDirectory.open({
      ports,
      path: '/d',
      ...identity,
      settings: smallStorage,
      markEachGroup: true,
    })
  }
  await sim.run(async () => {
    await LogDirectory.format({ ...machine.start().ports, path: '/d', ...identity })
    const first = await (await open()).createLog({ ...name, policy: sizeOnlyPolicy('ack', 65_536) })
    await append(first, 10, 1)
    await new Promise<void>((resolve) => sim.after(300, resolve))
    await append(first, 3, 1)
    corrupt(machine, 'value 5 of 1')

    const recovered = await open()
    expect(recovered.report.uncleanLogs).toMatchObject([{ reason: 'corrupt', endOffset: 5 }])
    await recovered.acknowledgeReport()
    const refetched = recovered.find(name.topicId, name.partition)
    if (refetched !== undefined) await append(refetched, 8, 2)

    const again = await open()
    expect(again.report.uncleanLogs).toEqual([])
    const log = again.find(name.topicId, name.partition)
    expect(log?.endOffset()).toBe(13)
    expect(log?.epochs().entries()).toEqual([
      { epoch: 1, startOffset: offset(0) },
      { epoch: 2, startOffset: offset(5) },
    ])
  })
})

test('externally truncated journal files are not reused, and appends continue', async () => {
  await withFixture('cut', async (world) => {
    const writer = new Writer(await createLog(await world.open(), 0))
    await writer.append(30, 3000)
    world.kill()
    for (const path of world.machine.disk.filePaths()) {
      const entry = world.machine.disk.find(path)
      if (path.endsWith('.journal') && entry?.type === 'file') entry.inode.truncate(4096)
    }
    const directory = await world.open()
    await directory.acknowledgeReport()
    const log = await createLog(directory, 0)
    let appendedCount = 0
    const appending = (async () => {
      for (; appendedCount < 200; appendedCount++)
        await log.append(createBatch({ base: log.endOffset(), tag: 'y', bytes: 3000, epoch: 2 }))
    })()
    for (let second = 0; second < 60 && appendedCount < 200; second++)
      await sleepOutside(world, 1000)
    expect(appendedCount).toBe(200)
    await appending
  })
})
