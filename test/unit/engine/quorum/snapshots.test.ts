/** Tests snapshot download and recovery from corrupt snapshots on a simulated quorum. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type Offset } from '../../../../src/base/id.ts'
import { type SnapshotId } from '../../../../src/core/api/quorum.ts'
import { emptyImage } from '../../../../src/core/metadata/image/empty.ts'
import { encodeSnapshot } from '../../../../src/core/metadata/snapshot/snapshot-bytes.ts'
import { SnapshotReceiver } from '../../../../src/engine/quorum/snapshot-receiver.ts'
import { SimMachine } from '../../../../src/sim/sim-machine.ts'
import { QuorumStage, type StagedNode } from './quorum-stage.ts'

/** Writes a snapshot at a node's high watermark, as `SnapshotGenerator` would. */
async function snapshot(node: StagedNode): Promise<SnapshotId> {
  const quorum = present(node.quorum, `node ${node.id}`)
  const { epoch } = quorum.leadership()
  const id = { endOffset: quorum.highWatermark(), epoch }
  const writer = await present(node.snapshots, 'its snapshots').write(id)
  const image = { ...emptyImage, offset: id.endOffset, epoch }
  const voters = quorum.votersAt(id.endOffset)
  for (const bytes of encodeSnapshot({ image, voters })) await writer.append(bytes)
  await writer.finish()
  quorum.snapshotTaken(id, true)
  return id
}

async function commit(stage: QuorumStage, ...texts: readonly string[]): Promise<void> {
  for (const text of texts) expect(await stage.propose(text)?.committed).toBe(true)
}

/** Takes two snapshots on the leader, with records before, between and after them. Its log then starts at the first. */
async function trimLeaderLog(stage: QuorumStage): Promise<{
  readonly leader: StagedNode
  readonly taken: readonly [SnapshotId, SnapshotId]
}> {
  const leader = await stage.elected()
  await commit(stage, 'a', 'b')
  const first = await snapshot(leader)
  await commit(stage, 'c')
  const second = await snapshot(leader)
  await commit(stage, 'd')
  await stage.until(() => leader.log?.startOffset() === first.endOffset)
  return { leader, taken: [first, second] }
}

function stateOf(node: StagedNode): readonly (Offset | undefined)[] {
  return [node.log?.startOffset(), node.quorum?.committed.takeSnapshot(0 as Offset)?.offset]
}

test('a node behind the leader’s log start offset downloads the newest snapshot and resumes there', async () => {
  const stage = new QuorumStage({ voters: 3, observers: 1 })
  await stage.play(async () => {
    await stage.elected()
    await commit(stage, 'first')
    await stage.agreed()
    const observer = present(stage.nodes.at(-1), 'the observer')
    const voter = present(
      stage.nodes.find((node) => node.isVoter && node !== stage.active()),
      'a follower',
    )
    stage.stop(observer)
    stage.stop(voter, 'power-loss')
    const { leader, taken } = await trimLeaderLog(stage)
    for (const node of [observer, voter]) {
      await stage.start(node)
      await stage.until(() => node.quorum?.highWatermark() === leader.log?.endOffset())
      expect(stateOf(node)).toEqual([taken[1].endOffset, taken[1].endOffset])
      expect(await stage.committedAt(node)).toEqual(['d'])
    }
    // The restored voter stays healthy as the quorum commits more records.
    await commit(stage, 'e')
    expect(voter.failure).toBeUndefined()
  })
})

test('a node starts from the newest snapshot, or from the previous one if that is corrupt', async () => {
  const stage = new QuorumStage({ voters: 1 })
  await stage.play(async () => {
    const { leader, taken } = await trimLeaderLog(stage)
    stage.stop(leader)
    await stage.start(leader)
    expect(stateOf(leader)).toEqual([taken[0].endOffset, taken[1].endOffset])
    await stage.corruptSnapshot(leader, taken[1])
    stage.stop(leader)
    await stage.start(leader)
    expect(stateOf(leader)).toEqual([taken[0].endOffset, taken[0].endOffset])
    await stage.elected()
    await commit(stage, 'e')
    expect(await stage.committedAt(leader)).toEqual(['c', 'd', 'e'])
  })
})

test('a sole voter whose snapshots are all corrupt fails to start and says why', async () => {
  const stage = new QuorumStage({ voters: 1 })
  await stage.play(async () => {
    const { leader, taken } = await trimLeaderLog(stage)
    for (const id of taken) await stage.corruptSnapshot(leader, id)
    stage.stop(leader)
    await expect(stage.start(leader)).rejects.toThrow('the metadata log has no intact snapshot')
  })
})

test('a voter whose snapshots are all corrupt fetches its state from the leader', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const { leader, taken } = await trimLeaderLog(stage)
    for (const id of taken) await stage.corruptSnapshot(leader, id)
    stage.stop(leader)
    const next = await stage.elected()
    expect(next).not.toBe(leader)
    await stage.start(leader)
    await stage.until(() => leader.quorum?.highWatermark() === next.log?.endOffset())
    expect(leader.log?.startOffset()).toBe(0)
    expect(await stage.committedAt(leader)).toEqual(['a', 'b', 'c', 'd'])
  })
})

test('the requested snapshot is installed even if a late response completed another one', async () => {
  const stage = new QuorumStage({ voters: 3 })
  await stage.play(async () => {
    const { leader, taken } = await trimLeaderLog(stage)
    const follower = present(
      stage.nodes.find((node) => node !== leader),
      'a follower',
    )
    const { clock, telemetry } = new SimMachine(stage.sim, 'receiver').start().ports
    const files = present(follower.snapshots, 'its snapshots')
    const receiver = new SnapshotReceiver({ files, clock, telemetry })
    for (const id of taken.toReversed()) {
      const piece = await leader.snapshots?.piece(id, { position: 0, bytesMax: 100_000 })
      const request = { snapshot: id, position: 0 }
      const response = await receiver.receive(request as never, piece as never)
      expect(response.loaded?.snapshot).toEqual(id)
    }
    expect((await receiver.takeImage(taken[1])).offset).toBe(taken[1].endOffset)
  })
})
