/** Where in the console the reader is. All of it stands behind the `#` of the URL, so every view has a link, and the node needs no routes. */
import { signal } from '@preact/signals'

export interface Place {
  readonly parts: readonly string[]
  readonly query: Readonly<Record<string, string>>
}

type Query = Readonly<Record<string, string | number | undefined>>

export const place = signal(read())

addEventListener('hashchange', () => {
  place.value = read()
})

/** `link(['topics', 'orders'], { partition: 3 })`; empty values are left out. */
export function link(parts: readonly string[], query: Query = {}): string {
  const given = Object.entries(query).flatMap(([name, value = '']) =>
    value === '' ? [] : [[name, String(value)]],
  )
  return `#/${parts.map(encodeURIComponent).join('/')}${given.length === 0 ? '' : `?${new URLSearchParams(given)}`}`
}

/** Changes parameters of the present view, without a new entry in the browser's history. */
export function adjust(changes: Query): void {
  history.replaceState(null, '', link(place.value.parts, { ...place.value.query, ...changes }))
  place.value = read()
}

/** The link to one record, opened, and those behind it. */
export function recordLink(at: {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}): string {
  return link(['topics', at.topic], { start: 'offset', at: at.offset, partition: at.partition })
}

function read(): Place {
  const [, path = '', query = ''] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? []
  try {
    const parts = path.split('/').filter((part) => part !== '')
    return {
      parts: parts.map(decodeURIComponent),
      query: Object.fromEntries(new URLSearchParams(query)),
    }
  } catch {
    return { parts: [path], query: {} }
  }
}
