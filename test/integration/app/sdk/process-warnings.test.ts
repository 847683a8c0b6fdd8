/** What a client without a logger prints. */
import { expect, test, vi } from 'vitest'
import { Client } from '../../../../src/app/sdk/index.ts'
import { freePort } from '../../../processes/free-port.ts'

test('the warning about a long wait says that the client retries, and names the next step', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  const client = new Client({ bootstrap: `127.0.0.1:${await freePort()}` })
  const creating = client.admin.createTopic('orders').catch(() => undefined)
  try {
    await expect
      .poll(() => warn.mock.calls.map(([message]) => message), { timeout: 25_000 })
      .toContainEqual(
        expect.stringMatching(/^The client is retrying \(.+\): .+ run: sluice doctor$/),
      )
  } finally {
    await client.close()
    await creating
  }
})
