/** Tests forwarding admin requests to the controller. */
import { expect, test } from 'vitest'
import { onBrokers } from './stage.ts'

test('a forwarded read is retried on the next controller if the first one crashes', async () => {
  await onBrokers(3, async (stage) => {
    const { nodes } = stage.cluster
    const controller = nodes.find(({ node }) => node?.status().isActiveController === true)
    const others = nodes.filter((node) => node !== controller)
    const requested = others.flatMap(({ planned: { id } }) =>
      Array.from({ length: 40 }, async (_, turn) => {
        await stage.sleep(turn / 4)
        return stage.request(id, 'list-reassignments', {})
      }),
    )
    await stage.sleep(5)
    if (controller !== undefined) stage.cluster.stop(controller, 'kill')
    const outcomes = await Promise.all(requested)
    expect(outcomes.filter(({ ok }) => !ok)).toEqual([])
  })
})
