/** The Schemas page: the subjects of the schema registry, or the versions that have one schema ID. */
import type { VNode } from 'preact'
import { useEffect } from 'preact/hooks'
import {
  FilterInput,
  Loaded,
  matchesFilter,
  PageHeader,
  Toggle,
} from '../../../console/components/basics.tsx'
import { counted } from '../../../console/format.ts'
import { link, route } from '../../../console/route.ts'
import { CompatibilityButton, RegisterButton } from './schema-changes.tsx'
import { VersionTable } from './version-table.tsx'
import { useQuery } from '../../../console/use-query.ts'

export function Schemas(): VNode {
  const { id } = route.value.query
  return id === undefined ? <Subjects /> : <SchemaId id={Number(id)} />
}

function Subjects(): VNode {
  const { deleted, find = '' } = route.value.query
  const result = useQuery('GET /subjects', { input: { deleted: deleted === 'on' } }, 15_000)
  const { registry = null, subjects = [] } = result.value ?? {}
  const details = registry && [
    counted(subjects.length, 'subject'),
    `global compatibility ${registry.compatibility}`,
    ...(registry.mode === 'READWRITE' ? [] : [`mode ${registry.mode}`]),
  ]
  return (
    <>
      <PageHeader title="Schemas" details={details ?? undefined}>
        {registry !== null && (
          <>
            <RegisterButton />
            <CompatibilityButton level={registry.compatibility} />
          </>
        )}
      </PageHeader>
      <div class="toolbar">
        <FilterInput label="Find a subject or schema ID" />
        <Toggle name="deleted" label="Deleted subjects" />
      </div>
      {/^\d{1,9}$/.test(find.trim()) && (
        <p>
          <a href={link(['schemas'], { id: find.trim() })}>Open the schema with ID {find}</a>
        </p>
      )}
      <Loaded result={result}>
        {() => (
          <VersionTable
            isLatest
            label="Subjects"
            rows={subjects.filter(({ subject }) => matchesFilter(subject))}
            empty={
              registry === null ? (
                <>
                  The schema registry is disabled, because another registry may own the schemas. To
                  take them over: <code>sluice schema takeover</code>
                </>
              ) : subjects.length > 0 ? (
                'No matching subjects.'
              ) : (
                <>
                  No subjects that you may describe. To register one:{' '}
                  <code>sluice schema add orders-value order.avsc</code>
                </>
              )
            }
          />
        )}
      </Loaded>
    </>
  )
}

/** Opens the version with this ID. If several subjects have it and the link names none of them, lists them. */
function SchemaId({ id }: { readonly id: number }): VNode {
  const result = useQuery('GET /subjects', { input: { id } }, 0)
  const rows = result.value?.subjects ?? []
  const target =
    rows.findLast(({ subject }) => subject === route.value.query['subject']) ??
    (rows.length === 1 ? rows[0] : undefined)
  useEffect(() => {
    if (target) location.replace(link(['schemas', target.subject], { version: target.version }))
  }, [target])
  return (
    <>
      <PageHeader above="Schemas" title={`Schema ID ${id}`} />
      <Loaded result={result}>
        {() => (
          <VersionTable
            label="Subjects"
            rows={rows}
            empty="No subject that you may describe has this schema."
          />
        )}
      </Loaded>
    </>
  )
}
