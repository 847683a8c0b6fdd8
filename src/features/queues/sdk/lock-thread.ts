/**
 * The thread of the lock keeper. It only sets timers until a worker's event loop stops sending plans. It then loads the
 * SDK, and renews that worker's locks until the next plan or the plan's limit.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { parentPort } from 'node:worker_threads'
// Types only, so that the SDK stays unloaded.
import type { LockMessage } from '../host/lock-keeper.ts'
import type { LockPlan } from '../ports.ts'

const intervalMs = 500
const ignore = (): void => undefined
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const current = new Map<string, { readonly plan: LockPlan; readonly timer: NodeJS.Timeout }>()

parentPort?.on('message', ({ id, plan, clientOptions }: LockMessage) => {
  clearTimeout(current.get(id)?.timer)
  current.delete(id)
  if (plan === undefined) return
  const endMs = performance.now() + plan.untilMs
  const isBlocked = (): boolean => current.get(id)?.plan === plan && performance.now() < endMs
  const timer = setTimeout(() => {
    // If this fails, the locks expire, and the next worker reports that.
    renewWhile(isBlocked, plan, clientOptions).catch(ignore)
  }, plan.afterMs)
  current.set(id, { plan, timer })
})

async function renewWhile(
  isBlocked: () => boolean,
  { holders }: LockPlan,
  clientOptions: object,
): Promise<void> {
  const { Client } = await import('../../../app/sdk/client.ts')
  const { renewLocks } = await import('../client/worker/renew-locks.ts')
  const client = new Client({ ...clientOptions, logger, forceGarbageCollection: false })
  try {
    while (isBlocked()) {
      await Promise.allSettled(holders.map(async (one) => renewLocks(client.connection(), one)))
      await sleep(intervalMs)
    }
    // A leader ends a lock soon after the connection that last renewed it closes, so the worker must take over first.
    await sleep(10 * intervalMs)
  } finally {
    await client.close()
  }
}
