/**
 * Checks that a client that retries any request for more than two seconds warns once, with the reason for the
 * rejections.
 */
import { expect, test } from 'vitest'
import { type ApiName } from '../../../../src/protocol/core/api/apis.ts'
import {
  errorCodes,
  isRetriable,
  outcomeOf,
  reject,
} from '../../../../src/protocol/core/api/error-code.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type Interceptor, interceptedClient, startCluster, warningsTo } from '../start-cluster.ts'

/** For each API, an SDK call that waits for its response. */
const waits: Readonly<Partial<Record<ApiName, (client: Client) => Promise<unknown>>>> = {
  produce: async (client) => client.producer().send('t', { value: 'x' }),
  'init-producer-id': async (client) => client.producer().send('t', { value: 'x' }),
  fetch: async (client) => client.consumer({ from: 'beginning' }).subscribe('t').next(),
  'list-offsets': async (client) => client.consumer({ from: 'beginning' }).subscribe('t').next(),
  metadata: async (client) => client.consumer({ from: 'beginning' }).subscribe('t').next(),
  'describe-configs': async ({ admin }) => admin.describeConfig({ type: 'topic', name: 't' }),
  'find-coordinator': async (client) => nextOfGroup(client),
  'consumer-group-heartbeat': async (client) => nextOfGroup(client),
  'fetch-offsets': async (client) => nextOfGroup(client),
  'describe-groups': async ({ admin }) => admin.groups.describe('members'),
  'end-transaction': async (client) =>
    client
      .producer({ transactionalId: 'one' })
      .transaction(async (tx) => tx.send('t', { value: 'x' })),
}

async function nextOfGroup(client: Client): Promise<unknown> {
  return client.consumer({ group: 'members', from: 'earliest' }).subscribe('t').next()
}

/** Codes after which the client retries until the request succeeds. */
const transientCodes = errorCodes.filter((code) => {
  const isHandledSpecially = ['CORRUPT_MESSAGE', 'UNKNOWN_TOPIC_OR_PARTITION'].includes(code)
  return isRetriable(code) && outcomeOf(code) === 'refused' && !isHandledSpecially
})

test.each(Object.entries(waits))(
  'a %s request that is rejected for seconds causes one warning',
  async (api, wait) => {
    await using cluster = await startCluster(1)
    const first = cluster.client()
    await first.admin.createTopic('t', { partitions: 1 })
    await first.producer().send('t', { value: 'there' })
    await nextOfGroup(first)
    await first.close()
    for (const code of transientCodes) {
      const warnings: string[] = []
      const logger = warningsTo(({ reason }, event) => {
        if (event === 'still-waiting') warnings.push(String(reason))
      })
      const untilMs = cluster.nowMs() + 8000
      const rejecting: Interceptor = async (requestedApi, forward) =>
        requestedApi === api && cluster.nowMs() < untilMs
          ? reject(code, 'the reason of this test')
          : forward()
      const client = interceptedClient(cluster, rejecting, { logger })
      await wait(client)
      expect(warnings.filter((reason) => reason.includes('the reason of this test'))).toHaveLength(
        1,
      )
      await client.close()
    }
  },
)
