/**
 * Client-side routing. All view state is in the URL fragment, so every view has a link and the node needs no page
 * routes.
 */
import { signal } from '@preact/signals'

export interface Route {
  readonly segments: readonly string[]
  readonly query: Readonly<Record<string, string>>
}

type Query = Readonly<Record<string, string | number | undefined>>

export const route = signal(readRoute())

addEventListener('hashchange', () => {
  route.value = readRoute()
})

/** Builds a link, as in `link(['topics', 'orders'], { partition: 3 })`. Empty values are omitted. */
export function link(segments: readonly string[], query: Query = {}): string {
  const given = Object.entries(query).flatMap(([name, value = '']) =>
    value === '' ? [] : [[name, String(value)]],
  )
  return `#/${segments.map(encodeURIComponent).join('/')}${given.length === 0 ? '' : `?${new URLSearchParams(given)}`}`
}

/** Updates the query of the current route without adding a browser history entry. */
export function updateQuery(changes: Query): void {
  history.replaceState(null, '', link(route.value.segments, { ...route.value.query, ...changes }))
  route.value = readRoute()
}

/** A link to a topic's records that starts at this record and expands it. */
export function recordLink(at: {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}): string {
  return link(['topics', at.topic], { start: 'offset', at: at.offset, partition: at.partition })
}

function readRoute(): Route {
  const [, path = '', query = ''] = /^#\/([^?]*)\??(.*)$/.exec(location.hash) ?? []
  try {
    const segments = path.split('/').filter((part) => part !== '')
    return {
      segments: segments.map(decodeURIComponent),
      query: Object.fromEntries(new URLSearchParams(query)),
    }
  } catch {
    return { segments: [path], query: {} }
  }
}
