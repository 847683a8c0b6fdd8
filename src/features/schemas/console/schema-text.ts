/** The names and the layout with which schemas are shown. */
import type { SubjectView, VersionRow } from '../endpoints.ts'
import type { Language } from '../../../console/components/code.tsx'
import { indentJson, whyNotJson } from '../../../console/records/record-text.ts'

export const typeNames: Readonly<Record<VersionRow['type'], string>> = {
  AVRO: 'Avro',
  PROTOBUF: 'Protobuf',
  JSON: 'JSON Schema',
}

export function languageOf({ selected }: SubjectView): Language {
  return selected.type === 'PROTOBUF' ? 'protobuf' : 'json'
}

/** The registry stores JSON on one line. Any other text is shown as it is. */
export function layoutOf({ schema }: SubjectView): string {
  return whyNotJson(schema) === undefined ? indentJson(schema) : schema
}

/** The references in the syntax of `sluice schema add --reference`. */
export function referenceLines({ references }: SubjectView): readonly string[] {
  return references.map(({ name, subject, version }) => `${name}=${subject}@${version}`)
}
