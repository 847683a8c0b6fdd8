/** The dialogs that register a schema and change a compatibility level. The dry run of a registration is its check. */
import type { VNode } from 'preact'
import type { SubjectView, VersionRow } from '../endpoints.ts'
import { ChangeButton } from '../../../console/components/change.tsx'
import { parsePairs } from '../../../console/fields.ts'
import { link } from '../../../console/route.ts'
import { layoutOf, referenceLines, typeNames } from './schema-text.ts'

type Level = SubjectView['compatibility']

export const levelMeanings: Readonly<Record<Level, string>> = {
  BACKWARD: 'A new schema can read records of the latest version.',
  BACKWARD_TRANSITIVE: 'A new schema can read records of all versions.',
  FORWARD: 'The latest version can read records of a new schema.',
  FORWARD_TRANSITIVE: 'All versions can read records of a new schema.',
  FULL: 'A new schema and the latest version can read each other’s records.',
  FULL_TRANSITIVE: 'A new schema and all versions can read each other’s records.',
  NONE: 'New schemas are not checked.',
}

/** A text field with more than this is slow to edit, so a larger schema must be pasted. */
const prefilledLengthMax = 100_000

/** With `from`, registers a new version that starts as a copy of it. Otherwise the user names the subject. */
export function RegisterButton({ from }: { readonly from?: SubjectView }): VNode {
  const subject = from?.selected.subject ?? ''
  const text = from === undefined || from.schema.length > prefilledLengthMax ? '' : layoutOf(from)
  return (
    <ChangeButton
      isMain
      title={from === undefined ? 'Register schema' : 'Register new version'}
      endpoint="POST /subjects/{subject}/versions"
      fields={{
        name: {
          label: 'Subject',
          is: 'name',
          value: subject,
          hint: 'orders-value',
          isNeeded: true,
          isShown: () => from === undefined,
        },
        type: {
          label: 'Format',
          options: Object.keys(typeNames),
          names: typeNames,
          value: from?.selected.type ?? 'AVRO',
        },
        schema: {
          label: 'Schema',
          is: 'lines',
          value: text,
          hint: 'Paste the schema. It is checked before you register it.',
          isNeeded: true,
        },
        references: {
          label: 'References',
          is: 'lines',
          value: from === undefined ? '' : referenceLines(from).join('\n'),
          hint: 'money.proto=money@1',
        },
      }}
      request={({ name, type, schema, references }) => ({
        name,
        input: {
          type: type as VersionRow['type'],
          schema,
          references: parsePairs(references).map(([reference, target]) => {
            const [, of = '', version = 'latest'] =
              /^(.*?)(?:@(\d+|latest))?$/.exec(target.trim()) ?? []
            return {
              name: reference,
              subject: of,
              version: version === 'latest' ? -1 : Number(version),
            }
          }),
        },
      })}
      next={({ name }) => link(['schemas', name])}
    />
  )
}

export function DeleteSubjectButton({ subject }: { readonly subject: string }): VNode {
  return (
    <ChangeButton
      isDangerous
      title="Delete subject"
      endpoint="DELETE /subjects/{subject}"
      request={() => ({ name: subject })}
      next={() => link(['schemas'])}
    />
  )
}

/** Without `subject`, changes the global level. */
export function CompatibilityButton(props: {
  readonly level: Level
  readonly subject?: string
}): VNode {
  const { level, subject } = props
  const names = Object.entries(levelMeanings).map(
    ([name, meaning]) => [name, `${name}: ${meaning}`] as const,
  )
  return (
    <ChangeButton
      title="Change compatibility"
      endpoint={subject === undefined ? 'PATCH /subjects' : 'PATCH /subjects/{subject}'}
      fields={{
        next: {
          label: 'Compatibility level',
          options: Object.keys(levelMeanings),
          names: Object.fromEntries(names),
          value: level,
        },
      }}
      request={({ next }) => ({ name: subject ?? '', input: { compatibility: next as Level } })}
    />
  )
}
