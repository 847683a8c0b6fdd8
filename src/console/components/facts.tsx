/** A list of labelled values about one resource. */
import type { ComponentChildren, VNode } from 'preact'

/** A row whose value is `false` is left out. */
export function Facts({
  rows,
}: {
  readonly rows: readonly (readonly [string, ComponentChildren])[]
}): VNode {
  return (
    <dl class="sheet">
      {rows
        .filter(([, value]) => value !== false)
        .map(([label, value]) => (
          <>
            <dt>{label}</dt>
            <dd>{value}</dd>
          </>
        ))}
    </dl>
  )
}
