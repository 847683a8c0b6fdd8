/** The configuration of a topic or broker, in sections. Each section is in alphabetical order. */
import type { ComponentChildren, VNode } from 'preact'
import type { SettingView } from '../../protocol/http/core/views.ts'
import { escapeControls, interval, sizeLimit } from '../format.ts'
import type { QueryResult } from '../use-query.ts'
import { Badge, FilterInput, Loaded, matchesFilter, Section } from './basics.tsx'
import { type Column, Table } from './table.tsx'

/** A setting is in the first section that it matches. */
const sections: readonly (readonly [string, (setting: SettingView) => boolean])[] = [
  ['Cleanup and retention', ({ key }) => /^(cleanup\.policy|retention\.(ms|bytes))$/.test(key)],
  ['Overrides', ({ source }) => source !== 'default'],
  ['Defaults', () => true],
]

const sources: Readonly<Record<string, string>> = {
  topic: 'topic override',
  static: 'static broker config',
  cluster: 'cluster default',
  broker: 'dynamic broker config',
}

export function SettingTables(props: {
  readonly result: QueryResult<readonly SettingView[]>
  readonly actions?: (setting: SettingView) => ComponentChildren
}): VNode {
  const { result, actions } = props
  const shown: typeof columns =
    actions === undefined ? columns : [...columns, { head: '', is: 'buttons', cell: actions }]
  return (
    <>
      <div class="toolbar">
        <FilterInput label="Find a setting" />
      </div>
      <Loaded result={result}>
        {(all) => {
          const found = all
            .filter(({ key }) => matchesFilter(key))
            .toSorted((one, other) => (one.key < other.key ? -1 : 1))
          if (found.length === 0) return <p class="empty">No matching settings.</p>
          return sections.map(([title]) => {
            const rows = found.filter((row) => sections.find(([, has]) => has(row))?.[0] === title)
            return (
              rows.length > 0 && (
                <Section key={title} title={title}>
                  <Table label={title} rows={rows} columns={shown} empty="" />
                </Section>
              )
            )
          })
        }}
      </Loaded>
    </>
  )
}

const columns: readonly Column<SettingView>[] = [
  {
    head: 'Setting',
    is: 'wide',
    cell: ({ key, doc }) => (
      <>
        <span class="mono">{escapeControls(key)}</span>
        <div class="dim small">{doc}</div>
      </>
    ),
  },
  {
    head: 'Value',
    is: 'value',
    cell: ({ key, value }) => (
      <>
        <span class="mono">{escapeControls(value)}</span>{' '}
        <span class="dim">{inUnits(key, Number(value))}</span>
      </>
    ),
  },
  {
    head: 'Source',
    cell: ({ source }) =>
      source === 'default' ? (
        <span class="dim">default</span>
      ) : (
        <Badge tone="good">{sources[source] ?? source}</Badge>
      ),
  },
]

/** A readable form of a duration or size setting: 604800000 for `retention.ms` is `7 d`. */
function inUnits(key: string, value: number): string {
  if (!(value >= 1000 && value < Number.MAX_SAFE_INTEGER)) return ''
  return key.endsWith('.ms') ? interval(value) : key.endsWith('.bytes') ? sizeLimit(value) : ''
}
