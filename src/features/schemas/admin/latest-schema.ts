/** Finds the schema that encodes a key or value for which the user named none. */
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type Client } from '../../../app/sdk/client.ts'

/** Returns the ID of the latest schema of the topic's subject, or undefined if it has none. */
export async function latestSchemaId(
  client: Client,
  topic: string,
  side: 'key' | 'value',
): Promise<number | undefined> {
  try {
    return (await client.admin.schemas.version(subjectOf(topic, side))).id
  } catch (cause) {
    if (
      cause instanceof SluiceError &&
      ['SUBJECT_NOT_FOUND', 'SCHEMA_REGISTRY_OFF'].includes(cause.code)
    )
      return undefined
    throw cause
  }
}
