/** Partitions without a leader while a topic is read. */
import { expect, test } from 'vitest'
import { partitionsToRead } from '../../../../src/app/cli/records/leaderless-partitions.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'

test('who waits for a leader stops when the time is over, or at Ctrl-C', async () => {
  const over = new AbortController()
  const describeTopic = async (): Promise<object> => {
    over.abort()
    return Promise.resolve({ partitions: [{ leader: undefined }] })
  }
  const client = { admin: { describeTopic } } as unknown as Client
  const reading = { text: undefined, patienceMs: Infinity, signal: over.signal }
  await expect(partitionsToRead(client, 'solo', reading)).rejects.toThrow('aborted')
})
