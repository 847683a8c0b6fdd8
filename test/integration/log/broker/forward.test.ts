/** Tests forwarding admin requests to the controller. */
import { expect, test } from 'vitest'
import { withBrokers } from './broker-fixture.ts'

test('a forwarded read is retried on the next controller if the first one crashes', async () => {
  await withBrokers(3, async (fixture) => {
    const { nodes } = fixture.cluster
    const controller = nodes.find(({ node }) => node?.status().isActiveController === true)
    const others = nodes.filter((node) => node !== controller)
    const requested = others.flatMap(({ planned: { id } }) =>
      Array.from({ length: 40 }, async (_, turn) => {
        await fixture.sleep(turn / 4)
        return fixture.request(id, 'list-reassignments', {})
      }),
    )
    await fixture.sleep(5)
    if (controller !== undefined) fixture.cluster.stop(controller, 'kill')
    const outcomes = await Promise.all(requested)
    expect(outcomes.filter(({ ok }) => !ok)).toEqual([])
  })
})

test('an expired deadline is a timeout, unless the controller is missing', async () => {
  await withBrokers(3, async (fixture) => {
    const list = async (timeoutMs: number): Promise<unknown> => {
      const deadlineAtMs = fixture.nowMs() + timeoutMs
      const context = { principal: '', listener: '', clientId: '', peer: '', deadlineAtMs }
      return fixture.node(1).node?.internals().broker()?.handle('list-reassignments', {}, context)
    }
    expect(await list(-1000)).toMatchObject({ code: 'REQUEST_TIMED_OUT' })
    for (const id of [2, 3]) fixture.cluster.stop(fixture.node(id), 'kill')
    await fixture.sleep(5000)
    expect(await fixture.request(1, 'list-reassignments', {}, { timeoutMs: 1000 })).toMatchObject({
      code: 'NOT_CONTROLLER',
    })
  })
})
