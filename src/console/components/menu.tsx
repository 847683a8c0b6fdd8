/** The menu of pages. On a narrow screen it is one row that scrolls. */
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import { link } from '../route.ts'

/** The labels that differ from the page's route. */
const labels: Readonly<Record<string, string>> = { storage: 'Tiered storage', why: 'Events' }

/** SVG paths in a square of 24. */
const icons: Readonly<Record<string, string>> = {
  overview: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
  topics: 'M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5',
  schemas: 'M9 4C4 4 9 12 4 12c5 0 0 8 5 8M15 4c5 0 0 8 5 8-5 0 0 8-5 8',
  tables: 'M4 5h16v14H4zM4 10h16M4 14.5h16M10 10v9',
  groups:
    'M9 4a3.5 3.5 0 100 7 3.5 3.5 0 000-7M3 20c0-7 12-7 12 0M16 5c3 1 3 5 0 6M18 15c2 1 3 3 3 5',
  queues: 'M3 13l3-8h12l3 8v6H3zM3 13h5l2 3h4l2-3h5',
  schedules: 'M4 6h16v14H4zM4 11h16M8 3v5M16 3v5',
  streams: 'M3 7h5c5 0 3 10 8 10h5M3 17h5c5 0 3-10 8-10h5M18 4l3 3-3 3M18 14l3 3-3 3',
  connectors: 'M9 3v5M15 3v5M6 8h12v4a6 6 0 01-12 0zM12 18v3',
  transactions: 'M4 8h16M16 4l4 4-4 4M20 16H4M8 12l-4 4 4 4',
  brokers: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
  quorum: 'M9.5 3h5v5h-5zM3 16h5v5H3zM16 16h5v5h-5zM10.5 8l-5 8M13.5 8l5 8M8 18.5h8',
  mirrors: 'M9 9h11v11H9zM15 5V4H4v11h1',
  storage: 'M7 19a4.5 4.5 0 01-1-8.9 6 6 0 0111.8 0A4.5 4.5 0 0117 19z',
  why: 'M3 12h4l3-8 4 16 3-8h4',
  access: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4',
}

export function Menu(props: {
  readonly names: readonly string[]
  readonly current: string
  readonly children: ComponentChildren
}): VNode {
  const list = useRef<HTMLUListElement>(null)
  useEffect(() => {
    const item = list.current?.querySelector<HTMLElement>('[aria-current]')
    if (item) list.current?.scrollTo({ left: item.offsetLeft - 120 })
  }, [props.current])
  return (
    <nav class="menu" aria-label="Pages">
      {props.children}
      <ul ref={list}>
        {props.names.map((name) => (
          <li>
            <a href={link([name])} aria-current={name === props.current ? 'page' : undefined}>
              <svg viewBox="0 0 24 24" aria-hidden="true">
                <path d={icons[name] ?? 'M6 6h12v12H6z'} />
              </svg>
              {labels[name] ?? name.replace(/^./, (first) => first.toUpperCase())}
            </a>
          </li>
        ))}
      </ul>
    </nav>
  )
}
