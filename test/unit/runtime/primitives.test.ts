/** Tests the runtime's concurrency primitives: mailbox, semaphore, notifier, lifecycle and backoff. */
import { expect, test } from 'vitest'
import { Notifier } from '../../../src/runtime/notifier.ts'
import { Semaphore, SemaphoreFullError, mapBounded } from '../../../src/runtime/semaphore.ts'
import { Lifecycle } from '../../../src/runtime/lifecycle.ts'
import { Mailbox } from '../../../src/runtime/mailbox.ts'
import { Backoff } from '../../../src/runtime/backoff.ts'

const silent = { log: (): void => undefined }

test('messages that arrive during a run are passed together to the next run', async () => {
  const runs: (readonly number[])[] = []
  const mailbox = new Mailbox<number>({
    countMax: 10,
    perform: async (messages) => {
      runs.push(messages)
      if (runs.length === 1) for (const message of [2, 3]) mailbox.post(message)
      await Promise.resolve()
    },
  })
  mailbox.post(1)
  await mailbox.idle()
  expect(runs).toEqual([[1], [2, 3]])
})

test('a full mailbox rejects messages until it is drained', async () => {
  const mailbox = new Mailbox<number>({ countMax: 2, perform: async () => Promise.resolve() })
  expect([mailbox.post(1), mailbox.post(2), mailbox.post(3)]).toEqual([true, true, false])
  await mailbox.idle()
  expect(mailbox.post(4)).toBe(true)
  await mailbox.idle()
})

test('a failed mailbox accepts no more messages and reports the cause', async () => {
  const mailbox = new Mailbox<number>({
    countMax: 2,
    perform: async () => Promise.reject(new Error('disk')),
  })
  mailbox.post(1)
  await expect(mailbox.idle()).rejects.toThrow('disk')
  expect(mailbox.post(2)).toBe(false)
})

test('a semaphore limits concurrency, queues up to its limit and rejects the rest', async () => {
  const semaphore = new Semaphore({ concurrencyMax: 1, queueCountMax: 1 })
  const opened = new Notifier()
  let active = 0
  let activeMax = 0
  const work = async (): Promise<void> => {
    active += 1
    activeMax = Math.max(activeMax, active)
    await opened.wait()
    active -= 1
  }
  const first = semaphore.run(work)
  const second = semaphore.run(work)
  await expect(semaphore.run(work)).rejects.toThrow(SemaphoreFullError)
  opened.notify()
  await first
  await Promise.resolve()
  opened.notify()
  await second
  expect(activeMax).toBe(1)
})

test('mapBounded returns results in the order of the items', async () => {
  const results = await mapBounded(2, [3, 1, 2], async (item, index) =>
    Promise.resolve(`${index}:${item}`),
  )
  expect(results).toEqual(['0:3', '1:1', '2:2'])
})

test('a notifier wakes its waiters, and does not wait for a condition that is already true', async () => {
  const notifier = new Notifier()
  let isOpen = false
  const waiting = notifier.until(() => isOpen)
  notifier.notify()
  isOpen = true
  notifier.notify()
  expect(await waiting).toBe(true)
  expect(await notifier.until(() => isOpen)).toBe(true)
  expect(notifier.waiterCount).toBe(0)
})

test('a wait ends when its signal aborts', async () => {
  const notifier = new Notifier()
  const abort = new AbortController()
  const waiting = notifier.until(() => false, { signal: abort.signal })
  abort.abort()
  expect(await waiting).toBe(false)
  expect(notifier.waiterCount).toBe(0)
})

test('a lifecycle reports failed tasks and waits for running tasks on close', async () => {
  const failed: string[] = []
  const reported = new Notifier()
  const lifecycle = new Lifecycle(silent, (name) => {
    failed.push(name)
    reported.notify()
  })
  let done = false
  lifecycle.spawn('breaks', async () => Promise.reject(new Error('broken')))
  lifecycle.spawn('waits', async (signal) => {
    await new Notifier().wait({ signal })
    done = true
  })
  await reported.until(() => failed.length > 0)
  await lifecycle.close()
  lifecycle.spawn('late', async () => Promise.reject(new Error('never started')))
  expect([done, failed]).toEqual([true, ['breaks']])
})

test('backoff doubles up to its maximum, keeps at least half of each delay, and resets after a success', () => {
  const backoff = new Backoff({ initialMs: 100, maxMs: 350 }, { random: () => 0, uuid: () => '' })
  expect([backoff.nextMs(), backoff.nextMs(), backoff.nextMs(), backoff.nextMs()]).toEqual([
    50, 100, 175, 175,
  ])
  backoff.reset()
  expect(backoff.nextMs()).toBe(50)
})

// Found by seed 179791572844605 of the `groups` scenario.
test('a semaphore starts tasks in arrival order, regardless of when others finish', async () => {
  for (let turns = 0; turns < 8; turns++) {
    const semaphore = new Semaphore({ concurrencyMax: 2, queueCountMax: 9 })
    const begun: string[] = []
    let end = (): void => undefined
    const ended = new Promise<void>((resolve) => {
      end = resolve
    })
    const run = async (name: string, until?: Promise<unknown>): Promise<void> =>
      semaphore.run(async () => {
        begun.push(name)
        await until
      })
    const tasks = [run('one', ended), run('two', ended), run('waits')]
    end()
    for (let turn = 0; turn < turns; turn++) await Promise.resolve()
    tasks.push(run('comes later'))
    await Promise.all(tasks)
    expect(begun).toEqual(['one', 'two', 'waits', 'comes later'])
  }
})
