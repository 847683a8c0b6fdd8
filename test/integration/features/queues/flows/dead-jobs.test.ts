/** Tests that operators see, retry and delete the dead jobs of flows where they do that for other dead jobs. */
import { expect, test } from 'vitest'
import { statesOf, useFlowCluster } from './flow-fixture.ts'

const on = useFlowCluster()

function deadMetricOf(queue: string): number | undefined {
  const { cluster } = on.cluster.parts()
  return cluster.nodes
    .flatMap((node) => cluster.partsOf(node)?.broker()?.serviceMetrics() ?? [])
    .flatMap(({ name, samples }) => (name === 'sluice_flow_dead_jobs' ? samples : []))
    .find(({ labels }) => labels?.['topic'] === queue)?.value
}

test('the dead jobs of flows are listed and retried with the records of their dead-letter topic', async () => {
  const queue = await on.open()
  const [topic, { deadLetters }] = [`${queue.name}.dead`, on.client.admin]
  let isBroken = true
  await using _worker = queue.work(({ value }) => {
    if (isBroken) throw new Error(`no ${value}`)
    return value
  })
  const root = await queue.add('root', { children: [queue.job('child')] })
  const plain = await queue.add('plain')
  await on.cluster.advance(1000)
  expect(await deadLetters.list(topic)).toMatchObject({
    count: 3,
    records: [
      { id: root.id, jobId: root.id, topic: queue.name, group: queue.name },
      { reason: expect.stringContaining('no child') as string, valueBytes: '"child"'.length },
      { jobId: plain.id },
    ],
  })
  isBroken = false
  expect(await deadLetters.retry(topic)).toEqual({ count: 3, incompleteCount: 0 })
  expect([await root.result(), (await deadLetters.list(topic)).count]).toEqual(['root', 0])
})

test('a deletion cancels the selected jobs, and spares one that has died since its snapshot', async () => {
  const queue = await on.open()
  const [topic, { deadLetters }] = [`${queue.name}.dead`, on.client.admin]
  await using _worker = queue.work(() => {
    throw new Error('no good')
  })
  const addDead = async () => {
    const root = await queue.add('root', { children: [queue.job('child')] })
    await on.until(queue, root.id, 'dead')
    return root.id
  }
  const early = await addDead()
  const { snapshot } = await deadLetters.list(topic)
  const late = await addDead()
  expect(await deadLetters.delete(topic, { snapshot })).toBe(2)
  expect([await statesOf(queue, early), await statesOf(queue, late)]).toEqual([
    ['cancelled', ' cancelled'],
    ['dead', ' dead'],
  ])
  expect(await deadLetters.delete(topic, { ids: [late] })).toBe(1)
  expect(await queue.counts()).toMatchObject({ dead: 0, cancelled: 4 })
})

test.each([1, 3])(
  'a deletion keeps the dead ancestors of an unfinished job, %i levels above it',
  async (depth) => {
    const [queue, slow] = [await on.open(), await on.open()]
    const [topic, { deadLetters }] = [`${queue.name}.dead`, on.client.admin]
    await using _worker = queue.work(() => {
      throw new Error('no good')
    })
    let children = [queue.job('bad'), slow.job('healthy')]
    for (let level = 1; level < depth; level++) children = [queue.job('parent', { children })]
    const root = await queue.add('root', { children })
    await on.until(queue, root.id, 'dead')
    const states = async () => (await statesOf(queue, root.id)).map((state) => state.trim())
    const ancestors = Array.from({ length: depth }, () => 'dead')
    expect(await deadLetters.list(topic)).toMatchObject({
      count: depth + 1,
      undeletableCount: depth,
    })
    expect(await deadLetters.delete(topic, { validateOnly: true })).toBe(1)
    expect(await states()).toEqual([...ancestors, 'dead', 'waiting'])
    expect(await deadLetters.delete(topic, { ids: [root.id] })).toBe(0)
    expect(await deadLetters.delete(topic)).toBe(1)
    expect(await states()).toEqual([...ancestors, 'cancelled', 'waiting'])
    expect(on.warnings.join()).toContain('sluice job cancel')

    // The retried child dies again, after all its ancestors have waited for it.
    await root.retry()
    await on.until(queue, root.id, 'dead')
    expect(await deadLetters.list(topic)).toMatchObject({ undeletableCount: depth })
    await using _slow = slow.work(() => 'done')
    await on.cluster.waitUntil(async () => (await states()).at(-1) === 'completed')
    expect(await deadLetters.list(topic)).not.toHaveProperty('undeletableCount')
    expect(await deadLetters.delete(topic)).toBe(depth + 1)
  },
)

test('a list and the metric count every dead job of a wide flow, also after a restart', async () => {
  const queue = await on.open()
  const [topic, { deadLetters }] = [`${queue.name}.dead`, on.client.admin]
  const worker = queue.work(
    ({ value }) => {
      if (value === 'child') throw new Error('no good')
      return value
    },
    { concurrency: 100 },
  )
  const children = Array.from({ length: 1001 }, () => queue.job('child', { optional: true }))
  await (await queue.add('root', { children })).result()
  await worker.close()
  await on.cluster.kill(1)
  await on.cluster.start(1)
  expect([(await deadLetters.list(topic)).count, deadMetricOf(queue.name)]).toEqual([1001, 1001])
  expect(await deadLetters.retry(topic, { countMax: 1 })).toMatchObject({ count: 0 })
  expect(on.warnings.join()).toContain('their parent no longer waits for them')
  expect(await deadLetters.delete(topic)).toBe(1001)
  expect([(await deadLetters.list(topic)).count, deadMetricOf(queue.name)]).toEqual([0, undefined])
})
