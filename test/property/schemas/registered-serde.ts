/** Uses a serde with a cluster's registry as a producer and a consumer do, but without a topic. */
import { type Client, type Serde } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { schemaIdAt } from '../../../src/protocol/core/record/schema-id.ts'
import { schemaCacheOf } from '../../../src/features/schemas/client/schema-cache.ts'
import { bindingOf } from '../../../src/client/schema-binding.ts'
import { type RegistryBinding } from '../../../src/features/schemas/client/schema-serde.ts'

const deadlineOf = (client: Client) => ({ atMs: client.connection().ports.clock.nowMs() + 60_000 })

/** Registers the serde's schema, and returns its ID and a function that serializes a value. */
export async function writerOf(
  client: Client,
  serde: Serde<unknown>,
  subject: string,
): Promise<{ schemaId: number; write: (value: unknown) => Uint8Array }> {
  const { codec } = registryBindingOf(serde)
  const options = { subject, registers: true, deadline: deadlineOf(client) }
  const schemaId = await schemaCacheOf(client.connection()).idOf(codec, options)
  return { schemaId, write: (value: unknown) => codec.write(value, schemaId, true) }
}

export async function readWith(
  client: Client,
  serde: Serde<unknown>,
  bytes: Uint8Array,
): Promise<unknown> {
  const cache = schemaCacheOf(client.connection())
  await cache.load(schemaIdAt(bytes) ?? 0, deadlineOf(client))
  return registryBindingOf(serde)
    .bound(() => 0, [cache])
    .deserialize(bytes)
}

export function registryBindingOf(serde: object): RegistryBinding<unknown> {
  return present(bindingOf(serde), 'a schema serde') as RegistryBinding<unknown>
}
