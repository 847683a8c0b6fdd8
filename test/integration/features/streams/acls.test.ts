/**
 * At startup, an application reports every ACL that it lacks on its source, sink and dead-letter topics and on its
 * group.
 */
import { expect, test } from 'vitest'
import { type CheckRightsRequest } from '../../../../src/protocol/core/api/security.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { interceptedClient, startCluster } from '../../client/start-cluster.ts'

const texts = (name: string) => topic(name, { key: serde.string, value: serde.string })

test('all missing ACLs are reported in one error', async () => {
  await using cluster = await startCluster(1)
  await using client = interceptedClient(cluster, async (api, send, request) => {
    if (api !== 'check-rights') return send()
    const results = (request as CheckRightsRequest).rights.map(({ operation, name }) => ({
      error: { code: 'TOPIC_AUTHORIZATION_FAILED', message: `${operation} ${name}` },
    }))
    return { ok: true, value: { results } }
  })
  const builder = new StreamsBuilder()
  builder.stream(texts('in')).repartition({ name: 'spread' }).to(texts('out'))
  const options = { applicationId: 'billing', onError: { deadLetter: 'dead' } }
  await expect(new StreamsApp(client, builder.build(), options).start()).rejects.toMatchObject({
    code: 'TOPIC_AUTHORIZATION_FAILED',
    message: [
      'read in',
      'write out',
      'describe-configs billing-spread-repartition',
      'read billing-spread-repartition',
      'write billing-spread-repartition',
      'read billing',
      'write billing-',
      'write dead',
    ].join('\n'),
  })
})
