/** Tables of schema versions, and links to a version and to a schema ID. */
import type { ComponentChildren, VNode } from 'preact'
import type { VersionRow } from '../endpoints.ts'
import { Badge } from '../../../console/components/basics.tsx'
import { Table } from '../../../console/components/table.tsx'
import { escapeControls } from '../../../console/format.ts'
import { link } from '../../../console/route.ts'
import { typeNames } from './schema-text.ts'

/** Without a version, links to the latest. */
export function SubjectLink(props: {
  readonly subject: string
  readonly version?: number | undefined
}): VNode {
  return (
    <a class="name" href={link(['schemas', props.subject], { version: props.version })}>
      {escapeControls(props.subject)}
    </a>
  )
}

/** The schema of a record. The page of an ID prefers the subject that belongs to the record's topic. */
export function SchemaBadge({
  id,
  subject,
}: {
  readonly id: number
  readonly subject: string
}): VNode {
  return (
    <a
      class="badge accent"
      href={link(['schemas'], { id, subject })}
      onClick={(event) => {
        event.stopPropagation()
      }}
    >
      schema {id}
    </a>
  )
}

export function VersionTable(props: {
  readonly label: string
  readonly rows: readonly VersionRow[]
  readonly empty: ComponentChildren
  /** The rows are the latest versions of their subjects. */
  readonly isLatest?: boolean
}): VNode {
  const { isLatest = false, ...table } = props
  return (
    <Table
      {...table}
      columns={[
        {
          head: 'Subject',
          is: 'wide',
          by: ({ subject }) => subject,
          cell: ({ subject, version, isDeleted }) => (
            <>
              <SubjectLink subject={subject} version={isLatest ? undefined : version} />{' '}
              {isDeleted && <Badge tone="warn">deleted</Badge>}
            </>
          ),
        },
        {
          head: 'Format',
          by: ({ type }) => type,
          cell: ({ type }) => <Badge tone="plain">{typeNames[type]}</Badge>,
        },
        {
          head: 'Version',
          is: 'number',
          by: ({ version }) => version,
          cell: ({ version }) => version,
        },
        { head: 'Schema ID', is: 'number extra', by: ({ id }) => id, cell: ({ id }) => id },
      ]}
    />
  )
}
