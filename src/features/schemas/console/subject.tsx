/** The page of one subject: its versions, the text and references of one version, and the diff between two. */
import type { VNode } from 'preact'
import { useRef } from 'preact/hooks'
import type { SubjectView } from '../endpoints.ts'
import {
  Loaded,
  PageHeader,
  ResourceLink,
  Section,
  Tiles,
} from '../../../console/components/basics.tsx'
import { Table } from '../../../console/components/table.tsx'
import { counted, escapeControls } from '../../../console/format.ts'
import { link, route, updateQuery } from '../../../console/route.ts'
import { SchemaCard } from './schema-card.tsx'
import {
  CompatibilityButton,
  DeleteSubjectButton,
  levelMeanings,
  RegisterButton,
} from './schema-changes.tsx'
import { SchemaDiff } from './schema-diff.tsx'
import { typeNames } from './schema-text.ts'
import { SubjectLink, VersionTable } from './version-table.tsx'
import { type QueryResult, useQuery } from '../../../console/use-query.ts'

/** Keeps the previous version on the page while the next loads, so that its selector keeps the focus. */
function useVersion(name: string, version: string | undefined): QueryResult<SubjectView> {
  const input = version === undefined ? {} : { version: Number(version) }
  const result = useQuery('GET /subjects/{subject}', { name, input }, 15_000)
  const last = useRef(result)
  if (result.value !== undefined || result.error !== undefined) last.current = result
  return last.current
}

export function Subject(props: { readonly name: string; readonly tab: string | undefined }): VNode {
  const { name, tab = '' } = props
  const { version } = route.value.query
  const result = useVersion(name, version)
  const view = result.value
  const tabs = view && {
    '': 'Schema',
    compare: 'Compare versions',
    references: `References (${view.references.length + view.referencedBy.length})`,
  }
  return (
    <>
      <PageHeader
        above="Schemas"
        title={name}
        details={
          view?.topic == null
            ? []
            : [
                <>
                  Topic <ResourceLink to="topics" name={view.topic} />
                </>,
              ]
        }
      >
        {view && (
          <>
            <RegisterButton from={view} />
            <CompatibilityButton level={view.compatibility} subject={name} />
            {view.versions.some(({ isDeleted }) => !isDeleted) && (
              <DeleteSubjectButton subject={name} />
            )}
          </>
        )}
      </PageHeader>
      <Loaded result={result}>
        {(known) => (
          <>
            <Summary view={known} />
            <nav class="tabs" aria-label="Subject sections">
              {Object.entries(tabs ?? {}).map(([key, label]) => (
                <a
                  href={link(key === '' ? ['schemas', name] : ['schemas', name, key], { version })}
                  aria-current={key === tab ? 'page' : undefined}
                >
                  {label}
                </a>
              ))}
            </nav>
            {tab === 'compare' ? (
              <Comparison to={known} />
            ) : (
              <>
                <div class="toolbar">
                  <VersionSelect label="Version" name="version" view={known} value={version} />
                </div>
                {tab === 'references' ? <References view={known} /> : <SchemaCard view={known} />}
              </>
            )}
          </>
        )}
      </Loaded>
    </>
  )
}

function Summary({ view }: { readonly view: SubjectView }): VNode {
  const { versions, selected, compatibility, hasOwnCompatibility, mode } = view
  const live = versions.filter(({ isDeleted }) => !isDeleted)
  const deletedCount = versions.length - live.length
  const tiles = [
    {
      label: 'Format',
      value: typeNames[selected.type],
      detail: mode === 'READWRITE' ? '' : `The subject is in mode ${mode}.`,
    },
    {
      label: 'Latest version',
      value: String(live.at(-1)?.version ?? 'none'),
      detail: `${counted(live.length, 'version')}${deletedCount > 0 ? `, ${deletedCount} deleted` : ''}`,
    },
    {
      label: `Compatibility (${hasOwnCompatibility ? 'set for this subject' : 'global'})`,
      value: compatibility,
      detail: levelMeanings[compatibility],
    },
  ]
  return (
    <div class="subject-summary">
      <Tiles tiles={tiles} />
    </div>
  )
}

function VersionSelect(props: {
  readonly label: string
  /** The route's query parameter that holds the selection. */
  readonly name: string
  readonly view: SubjectView
  readonly value: string | undefined
}): VNode {
  const { label, name, view, value = view.selected.version } = props
  return (
    <label class="actions">
      <span class="dim">{label}</span>
      <select
        aria-label={label}
        value={value}
        onChange={({ currentTarget }) => {
          updateQuery({ [name]: currentTarget.value })
        }}
      >
        {view.versions.toReversed().map(({ version, id, isDeleted }) => (
          <option value={version}>
            {version} (ID {id}
            {isDeleted && ', deleted'})
          </option>
        ))}
      </select>
    </label>
  )
}

function Comparison({ to }: { readonly to: SubjectView }): VNode {
  const { subject, version } = to.selected
  const previous = to.versions.findLast((one) => one.version < version)?.version ?? version
  const { from = String(previous), version: target } = route.value.query
  const result = useVersion(subject, from)
  return (
    <>
      <div class="toolbar">
        <VersionSelect label="From version" name="from" view={to} value={from} />
        <VersionSelect label="To version" name="version" view={to} value={target} />
      </div>
      {to.versions.length === 1 ? (
        <p class="empty">This subject has only one version.</p>
      ) : (
        <Loaded result={result}>{(known) => <SchemaDiff from={known} to={to} />}</Loaded>
      )}
    </>
  )
}

function References({ view }: { readonly view: SubjectView }): VNode {
  return (
    <>
      <Section title="References">
        <Table
          label="References"
          rows={view.references}
          empty="This version references no other schema."
          columns={[
            {
              head: 'Subject',
              is: 'wide',
              cell: ({ subject, version }) => <SubjectLink subject={subject} version={version} />,
            },
            {
              head: 'Name in the schema',
              is: 'wide',
              cell: ({ name }) => <span class="mono">{escapeControls(name)}</span>,
            },
            { head: 'Version', is: 'number', cell: ({ version }) => version },
          ]}
        />
      </Section>
      <Section title="Referenced by">
        <VersionTable
          label="Referenced by"
          rows={view.referencedBy}
          empty="No schema that you may describe references this version."
        />
      </Section>
    </>
  )
}
