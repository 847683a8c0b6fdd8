/** The text of one schema version, with its format and ID. */
import type { VNode } from 'preact'
import { useMemo } from 'preact/hooks'
import type { SubjectView } from '../endpoints.ts'
import { Badge, Copy } from '../../../console/components/basics.tsx'
import { Code } from '../../../console/components/code.tsx'
import { size } from '../../../console/format.ts'
import { languageOf, layoutOf, typeNames } from './schema-text.ts'

export function SchemaCard({ view }: { readonly view: SubjectView }): VNode {
  const { version, id, type, isDeleted } = view.selected
  const text = useMemo(() => layoutOf(view), [view.schema])
  return (
    <div class="card">
      <div class="card-head">
        <h3>
          Version {version}{' '}
          <span class="dim">
            {typeNames[type]} · schema ID {id} · {size(new Blob([view.schema]).size)}
          </span>{' '}
          {isDeleted && <Badge tone="warn">deleted</Badge>}
        </h3>
        <span class="actions">
          <Copy label="Copy schema" text={view.schema} />
        </span>
      </div>
      <Code key={id} isNumbered text={text} language={languageOf(view)} />
    </div>
  )
}
