/** A row of tiles with a page's key figures. */
import type { VNode } from 'preact'
import type { Tone } from './basics.tsx'

interface Tile {
  readonly label: string
  readonly value: string
  readonly detail?: string | undefined
  /** The colour of the detail. */
  readonly tone?: Tone | undefined
  readonly href?: string
}

export function Tiles({ tiles }: { readonly tiles: readonly Tile[] }): VNode {
  return (
    <ul class="tiles" aria-label="Key figures">
      {tiles.map(({ label, value, detail, tone = 'plain', href }) => (
        <li>
          {href === undefined ? <span>{label}</span> : <a href={href}>{label}</a>}
          <b>{value}</b>
          <span class={`small ${tone}`}>{detail}</span>
        </li>
      ))}
    </ul>
  )
}
