/** Tests the cleanup that runs when a benchmark is interrupted. */
import { expect, test } from 'vitest'
import { registerCleanup, runCleanups } from '../../bench/cleanup.ts'

test('an interrupted benchmark waits for removals that are in progress', async () => {
  let finish = (): void => undefined
  let removedCount = 0
  const remove = registerCleanup(async () => {
    await new Promise<void>((resolve) => (finish = resolve))
    removedCount += 1
  })
  const removing = remove()
  const ending = runCleanups().then(() => removedCount)
  setImmediate(() => {
    finish()
  })
  expect(await ending).toBe(1)
  await removing
  await runCleanups()
  expect(removedCount).toBe(1)
})
