/** Tests the erasure passes of a broker that has restarted. */
import { expect, test } from 'vitest'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'

async function erase(fixture: BrokerFixture, nodeId: number): Promise<readonly string[]> {
  for (let ticket = ''; ;) {
    const outcome = await fixture.request(nodeId, 'erase-deleted-records', { ticket })
    if (!outcome.ok) throw new Error(outcome.message)
    if (outcome.value.isDone) return outcome.value.problems
    ticket = outcome.value.ticket
  }
}

test('a broker that was down for longer than the delay is overdue, and erases at once', async () => {
  const delayMs = 100_000
  await withBrokers(
    1,
    async (fixture) => {
      const node = fixture.node(1)
      const ageMs = (): number => node.node?.internals().broker()?.erasureState().ageMs ?? NaN
      expect(await erase(fixture, 1)).toEqual([])
      await fixture.sleep(1000)
      fixture.cluster.stop(node, 'kill')
      await fixture.sleep(delayMs)
      fixture.cluster.start(node)
      await fixture.until(() => ageMs() >= 0)
      expect(ageMs()).toBeGreaterThan(delayMs)
      await fixture.sleep(delayMs / 5)
      expect(ageMs()).toBeLessThan(delayMs / 5)
    },
    { 'log.erasure.delay.ms': String(delayMs) },
  )
})

test.each([
  { delayMs: 15_000, problems: [] },
  { delayMs: 3_600_000, problems: [expect.stringContaining('file.delete.delay.ms')] },
])(
  'a requested pass keeps a stray log for a delete delay of $delayMs ms',
  async ({ delayMs, problems }) => {
    await withBrokers(
      3,
      async (fixture) => {
        const node = fixture.node(3)
        await fixture.produce(3, await fixture.topic('t', [3]))
        fixture.cluster.stop(node, 'kill')
        await fixture.sleep(5000)
        expect(await fixture.request(1, 'delete-topics', { names: ['t'] })).toMatchObject({
          ok: true,
        })
        const startMs = fixture.nowMs()
        fixture.cluster.start(node)
        await fixture.until(() => fixture.isRunning(node))
        expect(await erase(fixture, 3)).toEqual(problems)
        expect(fixture.nowMs() - startMs > delayMs).toBe(problems.length === 0)
      },
      { 'file.delete.delay.ms': String(delayMs) },
    )
  },
)
