/** The request and response schemas of the JSON API's schema registry endpoints, and their TypeScript types. */
import { compatibilityLevels, schemaModes, schemaTypes } from '../api/schemas.ts'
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
} from '../../../../protocol/http/core/json-schema.ts'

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

export const subjectsView = object({
  registry: described(
    'Null while the schema registry is disabled.',
    nullable(object(settingsFields)),
  ),
  subjects: list(versionRow),
})

const reference = object({ name: text, subject: text, version: between(-1, 0x7fffffff) })

export const subjectView = object({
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

export const topicSchemasView = object({
  key: described('The versions of the subject TOPIC-key, oldest first.', list(versionRow)),
  value: described('The versions of the subject TOPIC-value, oldest first.', list(versionRow)),
})

export const newSchema = object(
  { type, schema: text },
  { references: described('Version -1 selects the latest version.', list(reference)) },
)

export const compatibilityChange = object({ compatibility })
