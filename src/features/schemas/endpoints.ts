/** The JSON API's endpoints for the schema registry, with their request and response schemas. */
import { compatibilityLevels, schemaModes, schemaTypes } from './core/api/schemas.ts'
import {
  between,
  described,
  enumOf,
  flag,
  integer,
  type Json,
  list,
  nullable,
  object,
  text,
} from '../../protocol/http/core/json-schema.ts'
import { changeEndpoint, emptyObject, plainEndpoint } from '../../protocol/http/core/endpoint.ts'
import { schemaBytesMax } from './core/limits.ts'

const compatibility = enumOf(compatibilityLevels)
const type = enumOf(schemaTypes)

const versionRow = object({
  subject: text,
  version: integer,
  id: integer,
  type,
  isDeleted: described('Soft-deleted: its records can still be read.', flag),
})
export type VersionRow = Json<typeof versionRow>

const settingsFields = {
  compatibility: described('The effective compatibility level.', compatibility),
  mode: enumOf(schemaModes),
}

const subjectsView = object({
  registry: described(
    'Null while the schema registry is disabled.',
    nullable(object(settingsFields)),
  ),
  subjects: list(versionRow),
})

const reference = object({ name: text, subject: text, version: between(-1, 0x7fffffff) })

const subjectView = object({
  ...settingsFields,
  hasOwnCompatibility: described('False if the subject uses the global level.', flag),
  topic: described('The topic that the subject belongs to, if it exists.', nullable(text)),
  versions: described('Oldest first, including soft-deleted versions.', list(versionRow)),
  selected: versionRow,
  schema: described('The text of the selected version.', text),
  references: list(reference),
  referencedBy: described('The versions that reference the selected one.', list(versionRow)),
})
export type SubjectView = Json<typeof subjectView>

const topicSchemasView = object({
  key: described('The versions of the subject TOPIC-key, oldest first.', list(versionRow)),
  value: described('The versions of the subject TOPIC-value, oldest first.', list(versionRow)),
})

const newSchema = object(
  { type, schema: text },
  { references: described('Version -1 selects the latest version.', list(reference)) },
)

const compatibilityChange = object({ compatibility })

export const schemaEndpoints = {
  'GET /topics/{topic}/schemas': plainEndpoint(
    'The schema versions of the keys and values of a topic',
    emptyObject,
    topicSchemasView,
  ),

  'GET /subjects': plainEndpoint(
    'The latest version of each subject, or the versions with one schema ID',
    object(
      {},
      { id: between(0, 0x7fffffff), deleted: described('Includes soft-deleted versions.', flag) },
    ),
    subjectsView,
  ),
  'PATCH /subjects': changeEndpoint('Sets the global compatibility level', compatibilityChange),
  'GET /subjects/{subject}': plainEndpoint(
    'A subject with its versions, and the schema and references of one version',
    object({}, { version: described('Default: the latest.', between(1, 0x7fffffff)) }),
    subjectView,
  ),
  'PATCH /subjects/{subject}': changeEndpoint(
    'Sets the compatibility level of a subject',
    compatibilityChange,
  ),
  'DELETE /subjects/{subject}': changeEndpoint(
    'Soft-deletes the versions of a subject',
    emptyObject,
  ),
  'POST /subjects/{subject}/versions': {
    ...changeEndpoint('Registers a schema; a dry run checks its compatibility', newSchema),
    // A schema grows when it is escaped in JSON.
    bodyBytesMax: 3 * schemaBytesMax,
  },
}
