/** Passing a client's token callback to a worker thread. */
import { expect, test } from 'vitest'
import {
  optionsForThread,
  optionsInThread,
} from '../../../../src/host/system/threads/worker-threads.ts'

/** Returns the options as a worker thread receives them. */
function transferOptions(given: object): {
  readonly sasl: { readonly token: () => Promise<string> }
} {
  const { options, transferList } = optionsForThread(given)
  const cloned = structuredClone(options, { transfer: [...transferList] })
  return optionsInThread(cloned) as ReturnType<typeof transferOptions>
}

test("a worker thread calls the main thread's callback for each token", async () => {
  let count = 0
  const { sasl } = transferOptions({ bootstrap: 'a:1', sasl: { token: () => `token ${++count}` } })
  expect(await sasl.token()).toBe('token 1')
  expect(await sasl.token()).toBe('token 2')
  const failing = transferOptions({
    sasl: { token: async () => Promise.reject(new Error('no issuer')) },
  })
  await expect(failing.sasl.token()).rejects.toThrow('no issuer')
})

test('options without a token callback are transferred unchanged', () => {
  for (const options of [
    {},
    { sasl: { token: 'abc' } },
    { sasl: { username: 'a', password: 'b' } },
  ])
    expect(transferOptions(options)).toEqual(options)
})
