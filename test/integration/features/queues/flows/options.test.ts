/** Tests flows with the other options and operations of queues, and with ACLs. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { RetryAfterError } from '../../../../../src/app/sdk/index.ts'
import { type NewAcl } from '../../../../../src/client/admin/security-admin.ts'
import { flowTable } from '../../../../../src/features/queues/cli/flow-table.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'
import { secured } from '../schedule/schedule-fixture.ts'
import { statesOf, useFlowCluster } from './flow-fixture.ts'

const on = useFlowCluster()

test('a purge cancels the waiting parents of a queue, and fails those of its children elsewhere', async () => {
  const [parents, children] = [await on.open(), await on.open()]
  const first = await parents.add('p', {
    children: [children.job('now'), children.job('later', { delayMs: 1e6 })],
  })
  await on.cluster.advance(500)
  expect(await children.purge()).toBe(2)
  await on.cluster.advance(5000)
  expect(await statesOf(parents, first.id)).toEqual(['dead', ' cancelled', ' cancelled'])
  expect(await children.counts()).toMatchObject({ cancelled: 2 })
  await first.retry()
  expect(await children.counts()).toMatchObject({ cancelled: 0 })
  expect(await statesOf(parents, first.id)).toEqual(['waiting-children', ' waiting', ' scheduled'])
  expect(await parents.purge()).toBe(1)
  expect(await statesOf(parents, first.id)).toEqual(['cancelled', ' cancelled', ' cancelled'])
  expect(await children.counts()).toMatchObject({ waiting: 0, scheduled: 0, cancelled: 2 })
  expect(await parents.list('cancelled')).toMatchObject([{ id: first.id }])
})

test('a child that completes during a purge is counted as completed', async () => {
  const [parents, children] = [await on.open(), await on.open()]
  await using _children = children.work(async (_, { signal }) =>
    once(signal, 'abort').then(() => 'done'),
  )
  const parent = await parents.add('p', { children: [children.job('c')] })
  await on.cluster.advance(500)
  await children.purge()
  await on.cluster.advance(10_000)
  expect(await statesOf(parents, parent.id)).toEqual(['waiting', ' completed'])
  expect(await children.counts()).toMatchObject({ completed: 1, cancelled: 0 })
})

test('the jobs of a deleted queue are dead, and run once it exists again', async () => {
  const [parents, children] = [await on.open(), await on.open()]
  const parent = await parents.add('p', { children: [children.job('c')] })
  await on.cluster.advance(500)
  await on.client.admin.deleteTopic(children.name)
  await expect(parent.result()).rejects.toThrow(`the topic ${children.name} was deleted`)
  await on.client.admin.createTopic(children.name)
  await parent.retry()
  const again = await on.cluster
    .client()
    .jobs(children.name, { results: true, retry: { when: () => false }, adopt: true })
  await using _children = again.work(() => 'child')
  await using _parents = parents.work(async (job) =>
    (await Array.fromAsync(job.children.results(again))).join(),
  )
  expect(await parent.result()).toBe('child')
})

test('a child that a lower-level worker completes still releases its parent', async () => {
  const [parents, children] = [await on.open(), await on.open()]
  await using lower = on.client.queue(children.name, { group: children.name })
  const running = lower.run(() => 'from below', { results: true })
  await using _parents = parents.work(async (job) =>
    (await Array.fromAsync(job.children.results(children))).join(),
  )
  expect(await (await parents.add('p', { children: [children.job('c')] })).result()).toBe(
    'from below',
  )
  await lower.close()
  await running
})

test('a lower-level worker does not run a child that was cancelled in a long backoff', async () => {
  const [parents, children] = [await on.open(), await on.open()]
  await using lower = on.client.queue(children.name, { group: children.name })
  let runCount = 0
  const running = lower.run(() => {
    runCount += 1
    throw new RetryAfterError(600_000)
  })
  const parent = await parents.add('p', { children: [children.job('c')] })
  await on.cluster.advance(3000)
  await parent.cancel()
  await on.cluster.advance(700_000)
  expect([runCount, await children.counts()]).toMatchObject([1, { retrying: 0, cancelled: 1 }])
  await lower.close()
  await running
})

test('an expired or timed-out child is dead, and the time to live of a parent starts when it is ready', async () => {
  const queue = await on.open()
  const expired = await queue.add('p', { children: [queue.job('c', { ttlMs: 100 })] })
  const patient = await queue.add('p', {
    ttlMs: 2000,
    children: [queue.job('c', { delayMs: 5000 })],
  })
  const hung = await queue.add('p', { children: [queue.job('hangs')] })
  await on.cluster.advance(1000)
  const handler = async ({ value }: { value: string }) =>
    value === 'hangs' ? new Promise<string>(() => undefined) : value
  await using _worker = queue.work(handler, { handlerTimeoutMs: 200, concurrency: 3 })
  await expect(expired.result()).rejects.toThrow('outlived its ttlMs')
  await expect(hung.result()).rejects.toThrow('exceeded handlerTimeoutMs')
  expect(await patient.result()).toBe('p')
})

test('a retry ends the delay of a child', async () => {
  const queue = await on.open({ priorities: { high: 2, normal: 1 } })
  const parent = await queue.add('p', {
    children: [queue.job('c', { delayMs: 1e9, priority: 'high' })],
  })
  const [child] = await queue.list('scheduled')
  expect(await queue.get(child?.id ?? '')).toMatchObject({
    state: 'scheduled',
    priority: 'high',
    value: 'c',
  })
  expect(await queue.retry(child?.id ?? '')).toEqual({ isRetried: true, state: 'scheduled' })
  await using _worker = queue.work(({ value }) => value)
  expect(await parent.result()).toBe('p')
  await on.cluster.advance(500)
  expect(await queue.counts()).toMatchObject({ scheduled: 0, completed: 2 })
})

test('the jobs of a batch wait and continue separately, and children of one key keep their order', async () => {
  const queue = await on.open({ orderBy: (value) => value[0] ?? '', partitions: 3 })
  const leaves: string[] = []
  await using _worker = queue.workBatch(
    async (jobs) => {
      for (const job of jobs)
        if (job.value.length > 1) job.complete(String(leaves.push(job.value)))
        else if (job.step === 0)
          job.waitFor([1, 2, 3].map((at) => queue.job(job.value + String(at))))
        else job.complete(String((await Array.fromAsync(job.children.results(queue))).length))
    },
    { size: 10, waitMs: 20 },
  )
  const parents = await queue.addMany(['a', 'b'])
  expect(await Promise.all(parents.map(async (one) => one.result()))).toEqual(['3', '3'])
  expect(leaves.filter((value) => value.startsWith('a'))).toEqual(['a1', 'a2', 'a3'])
})

test('the outline of a flow is drawn from its root, whichever job is named', async () => {
  const queue = await on.client.jobs<string>('drawn', { version: 1 })
  const wide = queue.job('wide', {
    optional: true,
    children: Array.from({ length: 22 }, () => queue.job('x')),
  })
  const root = await queue.add('root', { children: [wide, queue.job('last')] })
  const { rows } = flowTable((await queue.flow(root.id.replace(/0$/, '2'))) ?? [])
  const lines = rows.map(([tree, , state, children]) => `${tree} ${state} ${children}`.trim())
  expect([...lines.slice(0, 3), ...lines.slice(-2)]).toEqual([
    'drawn waiting-children 0 of 2 done',
    '├─ drawn waiting-children (optional) 0 of 22 done',
    '│  ├─ drawn waiting -',
    '│  └─ 2 more',
    '└─ drawn waiting -',
  ])
})

test('every call needs its ACLs on each queue of the flow', async () => {
  const grant = (
    role: string,
    operation: NewAcl['operation'],
    names: readonly string[],
  ): NewAcl[] =>
    names.flatMap((name) =>
      (['topic', 'group'] as const)
        .filter((type) => type === 'topic' || operation !== 'write')
        .map((resourceType) => ({
          principal: `User:${role}`,
          operation,
          resourceType,
          name,
          patternType: 'prefixed',
        })),
    )
  const acls = [
    ...['sender', 'partial', 'worker'].flatMap((role) => [
      ...grant(role, 'describe', ['p', 'c']),
      ...grant(role, 'describe-configs', ['p', 'c']),
    ]),
    ...grant('sender', 'write', ['p', 'c']),
    ...grant('partial', 'write', ['p']),
    ...grant('partial', 'read', ['p', 'c.dead']),
    ...grant('worker', 'read', ['p', 'c']),
    ...grant('worker', 'write', ['p.dead', 'c.dead']),
  ]
  const settings = {
    ...secured,
    'scheduled.topic.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
  }
  await onCluster(
    1,
    async ({ newClient, sleep }) => {
      await using clients = new AsyncDisposableStack()
      const as = async (role?: string) => {
        const client = clients.use(
          newClient(role === undefined ? {} : { clientId: `User:${role}` }),
        )
        const options = { results: true, retry: { attempts: 1 } }
        return {
          client,
          p: await client.jobs<string>('p', options),
          c: await client.jobs<string>('c', options),
        }
      }
      await (await as()).client.admin.acls.add(acls)
      await sleep(500)
      const [sender, partial, worker] = [
        await as('sender'),
        await as('partial'),
        await as('worker'),
      ]
      const denied = { code: expect.stringMatching(/_AUTHORIZATION_FAILED$/) as string }
      await expect(partial.p.add('p', { children: [partial.c.job('c')] })).rejects.toMatchObject(
        denied,
      )
      const { id } = await sender.p.add('p', { children: [sender.c.job('c')] })
      await expect(sender.p.get(id)).rejects.toMatchObject(denied)
      await expect(partial.p.cancel(id)).rejects.toMatchObject(denied)
      let isBroken = true
      worker.c.work(() => {
        if (isBroken) throw new Error('SECRET')
        return 'SECRET'
      })
      await expect(worker.p.result(id)).rejects.toThrow('SECRET')
      const seen = JSON.stringify([
        await partial.p.get(id),
        await partial.p.flow(id),
        await partial.p.list('dead'),
      ])
      expect(seen).toMatch(/a child has failed/)
      expect(seen).not.toMatch(/SECRET|"c"/)
      expect(await worker.client.admin.deadLetters.list('c.dead')).toMatchObject({ count: 1 })
      expect(await partial.client.admin.deadLetters.list('c.dead')).toMatchObject({ count: 0 })
      await expect(partial.p.retry(id)).rejects.toMatchObject(denied)
      const { deadLetters } = partial.client.admin
      for (const verb of ['retry', 'delete'] as const)
        await expect(deadLetters[verb]('p.dead', { validateOnly: true })).rejects.toMatchObject(
          denied,
        )
      const cluster = partial.client.connection()
      const changes = [{ action: 'cancel', queue: 'p', jobId: id, run: 0 }]
      const asWorker = { partition: 0, changes, onBehalfOf: { principal: 'User:worker', peer: '' } }
      expect(
        await cluster.request(1 as never, 'change-flows', asWorker as never, { timeoutMs: 1000 }),
      ).toMatchObject({ value: { results: [{ isDone: false, error: denied }] } })
      isBroken = false
      await worker.p.retry(id)
      const blind = partial.p.work(async ({ children }) => Array.fromAsync(children.results('c')))
      await expect(blind.done).rejects.toThrow('may not read child 0')
      worker.p.work(async ({ children }) => Array.fromAsync(children.results('c')))
      expect(await worker.p.result(id)).toEqual(['SECRET'])
    },
    { settings },
  )
})

test('only the first job of a chain can be optional', async () => {
  const queue = await on.open()
  const optional = queue.job('notify', { optional: true })
  await expect(queue.add('ship', { chain: [queue.job('charge'), optional] })).rejects.toThrow(
    'only the first job of a chain can be optional',
  )
  const job = await queue.add('ship', { chain: [optional, queue.job('charge')] })
  expect(await statesOf(queue, job.id)).toHaveLength(3)
})

test('a child whose record is deleted before it has run fails its parent', async () => {
  const parents = await on.open()
  const children = await on.client.jobs('deleted-records', { results: true, partitions: 1 })
  const runPlainJob = async (): Promise<void> => {
    await using _worker = children.work(() => 'done')
    await (await children.add('plain')).result()
  }
  await runPlainJob()
  await using _parents = parents.work(() => 'ran')
  const parent = await parents.add('p', { children: [children.job('c')] })
  await on.cluster.advance(3000)
  const ends = await on.client.admin.listOffsets(children.name, { type: 'latest' })
  await on.client.admin.deleteRecords(
    children.name,
    ends.map(({ partition, offset }) => ({ partition, before: offset })),
  )
  await runPlainJob()
  await expect(parent.result()).rejects.toThrow('without an outcome')
})

test('a child whose record is deleted during its backoff fails its parent', async () => {
  const parents = await on.open()
  const retry = { backoff: { initialMs: 50_000, maxMs: 50_000 } }
  const children = await on.client.jobs('deleted-retry', { results: true, partitions: 1, retry })
  await using _parents = parents.work(() => 'ran')
  await using _children = children.work(({ value }) => {
    if (value === 'c') throw new Error('not yet')
  })
  const parent = await parents.add('p', { children: [children.job('c')] })
  await on.cluster.advance(3000)
  await on.client.admin.deleteRecords(children.name, [{ partition: 0, before: 1 }])
  await (await children.add('plain')).result()
  await on.cluster.advance(55_000)
  await expect(parent.result()).rejects.toThrow('without an outcome')
})

test.each(['completed', 'cancelled'] as const)(
  'a reset of offsets repeats every step of a job that has called waitFor and is %s',
  async (state) => {
    const [queue, children] = [await on.open(), await on.open()]
    const steps: number[] = []
    const work = () =>
      queue.work(async (job) => {
        steps.push(job.step)
        if (job.step === 0) return job.waitFor([children.job(`child ${steps.length}`)])
        return (await Array.fromAsync(job.children.results(children))).join()
      })
    const first = work()
    const job = await queue.add('p')
    await on.until(queue, job.id, 'waiting-children')
    if (state === 'cancelled') await job.cancel()
    await using _children = children.work(({ value }) => value)
    await on.until(queue, job.id, state)
    await first.close()
    await on.cluster.advance(60_000)
    await on.client.admin.groups.resetOffsets(queue.name, 'earliest', { topic: queue.name })
    const count = steps.length
    await using _second = work()
    await on.cluster.advance(5000)
    expect(steps.slice(count)).toEqual([0, 1])
    expect(await queue.result(job.id)).toBe(`child ${count + 1}`)
    expect(await queue.counts()).toMatchObject({ completed: 1, dead: 0 })
  },
)

test('a queue that is created again neither lists nor runs the flow jobs of the deleted one', async () => {
  const [old, children] = [await on.open(), await on.open()]
  const waiting = await old.add('waiting', { children: [children.job('c')] })
  const dead = await old.add('dead', { children: [children.job('unwanted')] })
  await children.cancel(dead.id.replace(/0$/, '1'))
  await on.until(old, dead.id, 'dead')
  expect(await old.counts()).toMatchObject({ waitingChildren: 1, dead: 1 })
  await on.client.admin.deleteTopic(old.name)
  await using client = on.cluster.client()
  const queue = await client.jobs<string>(old.name, { results: true, retry: { when: () => false } })
  const own = await queue.add('own', { children: [children.job('c', { delayMs: 1e9 })] })
  expect(await queue.list('waiting-children')).toMatchObject([{ id: own.id }])
  const runs: string[] = []
  queue.work(({ value }) => runs.push(value))
  await using _children = children.work(() => 'done')
  await expect(queue.result(waiting.id)).rejects.toThrow(`the topic ${old.name} was deleted`)
  expect(await queue.counts()).toMatchObject({ waitingChildren: 1, dead: 0 })
  expect([await queue.list('dead'), runs]).toEqual([[], []])
})
