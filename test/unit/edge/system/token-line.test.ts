/** Passing a client's token callback to a worker thread. */
import { expect, test } from 'vitest'
import { optionsForThread, optionsInThread } from '../../../../src/edge/system/token-line.ts'

/** Returns the options as a worker thread receives them. */
function arrived(given: object): { readonly sasl: { readonly token: () => Promise<string> } } {
  const { options, lines } = optionsForThread(given)
  const over = structuredClone(options, { transfer: [...lines] })
  return optionsInThread(over) as ReturnType<typeof arrived>
}

test("a worker thread calls the main thread's callback for each token", async () => {
  let count = 0
  const { sasl } = arrived({ bootstrap: 'a:1', sasl: { token: () => `token ${++count}` } })
  expect(await sasl.token()).toBe('token 1')
  expect(await sasl.token()).toBe('token 2')
  const failing = arrived({ sasl: { token: async () => Promise.reject(new Error('no issuer')) } })
  await expect(failing.sasl.token()).rejects.toThrow('no issuer')
})

test('options without a token callback are transferred unchanged', () => {
  for (const options of [
    {},
    { sasl: { token: 'abc' } },
    { sasl: { username: 'a', password: 'b' } },
  ])
    expect(arrived(options)).toEqual(options)
})
