/** Finds and deletes the subjects of topics. */
import { subjectOf } from '../../../protocol/core/record/schema-id.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { describeFailure } from '../../../app/operations/failure.ts'
import { topicOfSubject } from '../core/api/schemas.ts'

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

export async function deleteSubjects(
  { admin }: Client,
  topics: readonly string[],
  dryRun: boolean,
): Promise<readonly string[]> {
  const all = await admin.schemas.list().catch((cause: unknown) => {
    if (describeFailure(cause).code === 'SCHEMA_REGISTRY_OFF') return []
    throw cause
  })
  const subjects = all
    .map(({ subject }) => subject)
    .filter((subject) => topics.includes(topicOfSubject(subject) ?? ''))
  if (!dryRun) for (const subject of subjects) await admin.schemas.delete(subject)
  return subjects
}
