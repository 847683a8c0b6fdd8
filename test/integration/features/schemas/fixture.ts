/** Fixtures for the registry tests: Avro schemas, and a way to send a request to a specific broker. */
import { type Client } from '../../../../src/app/sdk/index.ts'
import { type Apis } from '../../../../src/protocol/core/api/apis.ts'
import { type RegistryApi } from '../../../../src/features/schemas/core/api/schemas.ts'
import { requestAnyBroker } from '../../../../src/client/cluster/request-any-broker.ts'

/** An Avro record whose fields are all ints with a default, so any two such schemas are compatible. */
export function recordOf(...names: readonly string[]): { readonly text: string } {
  const fields = names.map((name) => ({ name, type: 'int', default: 0 }))
  return { text: JSON.stringify({ type: 'record', name: 'Order', fields }) }
}

export async function requestBroker<A extends RegistryApi>(
  client: Client,
  to: number,
  api: A,
  request: Apis[A]['request'],
): Promise<Apis[A]['response']> {
  const cluster = client.connection()
  return requestAnyBroker(cluster, api, request, {
    to,
    deadline: { atMs: cluster.ports.clock.nowMs() + 30_000 },
  })
}

/** A record value that starts with a schema ID. */
export function withId(id: number): Uint8Array {
  return Uint8Array.of(0, id >>> 24, id >>> 16, id >>> 8, id, 2)
}
