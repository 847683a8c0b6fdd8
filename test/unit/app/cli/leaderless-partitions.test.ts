/** Tests how the CLI waits for leaderless partitions before it reads a topic. */
import { expect, test } from 'vitest'
import { partitionsToRead } from '../../../../src/app/cli/records/leaderless-partitions.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'

test('waiting for a leader stops when the signal aborts, as on a timeout or Ctrl-C', async () => {
  const abort = new AbortController()
  const describeTopic = async (): Promise<object> => {
    abort.abort()
    return Promise.resolve({ partitions: [{ leader: undefined }] })
  }
  const client = { admin: { describeTopic } } as unknown as Client
  const reading = { text: undefined, timeoutMs: Infinity, signal: abort.signal }
  await expect(partitionsToRead(client, 'solo', reading)).rejects.toThrow('aborted')
})
