/** The Schemas tab of a topic: the latest schemas of its values and keys. */
import type { VNode } from 'preact'
import type { VersionRow } from '../endpoints.ts'
import { Loaded, Section } from '../../../console/components/basics.tsx'
import { useQuery } from '../../../console/use-query.ts'
import { SchemaCard } from './schema-card.tsx'
import { SubjectLink } from './version-table.tsx'

export function TopicSchemasTab({ topic }: { readonly topic: string }): VNode {
  return (
    <Loaded result={useQuery('GET /topics/{topic}/schemas', { name: topic }, 10_000)}>
      {({ key, value }) => (
        <>
          <Side title="Value" subject={`${topic}-value`} latest={value.at(-1)} />
          <Side title="Key" subject={`${topic}-key`} latest={key.at(-1)} />
        </>
      )}
    </Loaded>
  )
}

function Side(props: {
  readonly title: string
  readonly subject: string
  readonly latest: VersionRow | undefined
}): VNode {
  const { title, subject, latest } = props
  return (
    <Section title={`${title} schema`} aside={latest && <SubjectLink subject={subject} />}>
      {latest === undefined ? (
        <p class="empty">
          There is no subject {subject}. Register one under <a href="#/schemas">Schemas</a>.
        </p>
      ) : (
        <Version row={latest} />
      )}
    </Section>
  )
}

function Version({ row: { subject, version } }: { readonly row: VersionRow }): VNode {
  const result = useQuery('GET /subjects/{subject}', { name: subject, input: { version } }, 0)
  return <Loaded result={result}>{(view) => <SchemaCard view={view} />}</Loaded>
}
