/** Tests adding and removing voters in a running, simulated quorum. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { nodeId } from '../../../../src/base/id.ts'
import { type Outcome } from '../../../../src/protocol/core/api/error-code.ts'
import { type ChangeVotersResponse } from '../../../../src/protocol/core/api/quorum.ts'
import { QuorumFixture } from './quorum-fixture.ts'

/** Sends a voter change to the leader, retrying while it returns OPERATION_NOT_ATTEMPTED. */
async function change(
  fixture: QuorumFixture,
  api: 'add-voter' | 'remove-voter',
  id: number,
): Promise<readonly number[]> {
  let outcome: Outcome<ChangeVotersResponse> | undefined
  for (let tries = 0; tries < 50 && outcome?.ok !== true; tries++) {
    const { quorum } = await fixture.elected()
    outcome = await quorum?.handle(api, { nodeId: nodeId(id) })
    if (outcome?.ok === false && outcome.code !== 'OPERATION_NOT_ATTEMPTED') break
    if (outcome?.ok !== true) await fixture.sleep(100)
  }
  if (outcome?.ok !== true) throw new Error(outcome?.message ?? 'no response')
  return outcome.value.voters.map((voter) => voter.nodeId)
}

test('an observer replaces a dead voter without a restart, and then counts toward the majority', async () => {
  const fixture = new QuorumFixture({ voters: 3, spares: 1, observers: 1 })
  await fixture.run(async () => {
    const dead = await fixture.elected()
    expect(await fixture.propose('before')?.committed).toBe(true)
    fixture.stop(dead)
    const others = [1, 2, 3].filter((id) => id !== dead.id)
    expect(await change(fixture, 'remove-voter', dead.id)).toEqual(others)
    expect(await change(fixture, 'add-voter', 4)).toEqual([...others, 4])
    // With a second original voter gone, the majority depends on the new one.
    fixture.stop(await fixture.elected())
    await fixture.until(() => fixture.active() !== undefined)
    expect(await fixture.propose('after')?.committed).toBe(true)
    expect(await fixture.converged()).toEqual(['before', 'after'])
  })
})

test('a removed leader resigns and becomes an observer', async () => {
  const fixture = new QuorumFixture({ voters: 3 })
  await fixture.run(async () => {
    const former = await fixture.elected()
    expect(await change(fixture, 'remove-voter', former.id)).toHaveLength(2)
    await fixture.until(() => ![undefined, former].includes(fixture.active()))
    expect(await fixture.propose('next')?.committed).toBe(true)
    expect(await fixture.converged()).toEqual(['next'])
    const { quorum } = present(fixture.active(), 'the next leader')
    const described = await quorum?.handle('describe-quorum', {})
    expect(described).toMatchObject({ value: { observers: [{ nodeId: former.id }] } })
    expect(await change(fixture, 'add-voter', former.id)).toEqual([1, 2, 3])
  })
})
