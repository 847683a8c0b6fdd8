/** Tests snapshot download and recovery from corrupt snapshots on a simulated quorum. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type Offset } from '../../../../src/base/id.ts'
import { type SnapshotId } from '../../../../src/protocol/core/api/quorum.ts'
import { emptyImage } from '../../../../src/cluster/metadata/core/image/empty.ts'
import { encodeSnapshot } from '../../../../src/cluster/metadata/core/snapshot/snapshot-codec.ts'
import { SnapshotReceiver } from '../../../../src/cluster/raft/snapshot-receiver.ts'
import { SimMachine } from '../../../../src/testkit/sim/runtime/sim-machine.ts'
import { QuorumFixture, type FixtureNode } from './quorum-fixture.ts'

/** Writes a snapshot at a node's high watermark, as `SnapshotGenerator` would. */
async function snapshot(node: FixtureNode): Promise<SnapshotId> {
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

async function commit(fixture: QuorumFixture, ...texts: readonly string[]): Promise<void> {
  for (const text of texts) expect(await fixture.propose(text)?.committed).toBe(true)
}

/** Takes two snapshots on the leader, with records before, between and after them. Its log then starts at the first. */
async function trimLeaderLog(fixture: QuorumFixture): Promise<{
  readonly leader: FixtureNode
  readonly taken: readonly [SnapshotId, SnapshotId]
}> {
  const leader = await fixture.elected()
  await commit(fixture, 'a', 'b')
  const first = await snapshot(leader)
  await commit(fixture, 'c')
  const second = await snapshot(leader)
  await commit(fixture, 'd')
  await fixture.until(() => leader.log?.startOffset() === first.endOffset)
  return { leader, taken: [first, second] }
}

function stateOf(node: FixtureNode): readonly (Offset | undefined)[] {
  return [node.log?.startOffset(), node.quorum?.committed.takeSnapshot(0 as Offset)?.offset]
}

test('a node behind the leader’s log start offset downloads the newest snapshot and resumes there', async () => {
  const fixture = new QuorumFixture({ voters: 3, observers: 1 })
  await fixture.run(async () => {
    await fixture.elected()
    await commit(fixture, 'first')
    await fixture.converged()
    const observer = present(fixture.nodes.at(-1), 'the observer')
    const voter = present(
      fixture.nodes.find((node) => node.isVoter && node !== fixture.active()),
      'a follower',
    )
    fixture.stop(observer)
    fixture.stop(voter, 'power-loss')
    const { leader, taken } = await trimLeaderLog(fixture)
    for (const node of [observer, voter]) {
      await fixture.start(node)
      await fixture.until(() => node.quorum?.highWatermark() === leader.log?.endOffset())
      expect(stateOf(node)).toEqual([taken[1].endOffset, taken[1].endOffset])
      expect(await fixture.committedAt(node)).toEqual(['d'])
    }
    // The restored voter stays healthy as the quorum commits more records.
    await commit(fixture, 'e')
    expect(voter.failure).toBeUndefined()
  })
})

test('a node starts from the newest snapshot, or from the previous one if that is corrupt', async () => {
  const fixture = new QuorumFixture({ voters: 1 })
  await fixture.run(async () => {
    const { leader, taken } = await trimLeaderLog(fixture)
    fixture.stop(leader)
    await fixture.start(leader)
    expect(stateOf(leader)).toEqual([taken[0].endOffset, taken[1].endOffset])
    await fixture.corruptSnapshot(leader, taken[1])
    fixture.stop(leader)
    await fixture.start(leader)
    expect(stateOf(leader)).toEqual([taken[0].endOffset, taken[0].endOffset])
    await fixture.elected()
    await commit(fixture, 'e')
    expect(await fixture.committedAt(leader)).toEqual(['c', 'd', 'e'])
  })
})

test('a snapshot that cannot be opened for lack of descriptors is not taken for corrupt', async () => {
  const fixture = new QuorumFixture({ voters: 1 })
  await fixture.run(async () => {
    const { leader } = await trimLeaderLog(fixture)
    fixture.stop(leader)
    const { disk } = leader.machine
    for (const pathPrefix of disk.filePaths().filter((path) => path.includes('/snapshots/')))
      disk.faults.inject({ on: 'open', code: 'no-descriptors', afterCount: 0, pathPrefix })
    await expect(fixture.start(leader)).rejects.toMatchObject({ code: 'no-descriptors' })
  })
})

test('a sole voter whose snapshots are all corrupt fails to start and says why', async () => {
  const fixture = new QuorumFixture({ voters: 1 })
  await fixture.run(async () => {
    const { leader, taken } = await trimLeaderLog(fixture)
    for (const id of taken) await fixture.corruptSnapshot(leader, id)
    fixture.stop(leader)
    await expect(fixture.start(leader)).rejects.toThrow('the metadata log has no intact snapshot')
  })
})

test('a voter whose snapshots are all corrupt fetches its state from the leader', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const { leader, taken } = await trimLeaderLog(fixture)
    for (const id of taken) await fixture.corruptSnapshot(leader, id)
    fixture.stop(leader)
    const next = await fixture.elected()
    expect(next).not.toBe(leader)
    await fixture.start(leader)
    await fixture.until(() => leader.quorum?.highWatermark() === next.log?.endOffset())
    expect(leader.log?.startOffset()).toBe(0)
    expect(await fixture.committedAt(leader)).toEqual(['a', 'b', 'c', 'd'])
  })
})

test('the requested snapshot is installed even if a late response completed another one', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const { leader, taken } = await trimLeaderLog(fixture)
    const follower = present(
      fixture.nodes.find((node) => node !== leader),
      'a follower',
    )
    const { clock, telemetry } = new SimMachine(fixture.sim, 'receiver').start().ports
    const files = present(follower.snapshots, 'its snapshots')
    const receiver = new SnapshotReceiver({ files, clock, telemetry })
    for (const id of taken.toReversed()) {
      const chunk = await leader.snapshots?.readChunk(id, { position: 0, bytesMax: 100_000 })
      const request = { snapshot: id, position: 0 }
      const response = await receiver.receive(request as never, chunk as never)
      expect(response.loaded?.snapshot).toEqual(id)
    }
    expect((await receiver.takeImage(taken[1])).offset).toBe(taken[1].endOffset)
  })
})
