/** The menu of pages. On a narrow screen it is one row that scrolls. */
import type { ComponentChildren, VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { Page } from '../console-feature.ts'
import { link } from '../route.ts'

export function Menu(props: {
  readonly pages: readonly Page[]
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
        {props.pages.map(({ name, label, icon = 'M6 6h12v12H6z' }) => (
          <li>
            <a href={link([name])} aria-current={name === props.current ? 'page' : undefined}>
              <svg viewBox="0 0 24 24" aria-hidden="true">
                <path d={icon} />
              </svg>
              {label ?? name.replace(/^./, (first) => first.toUpperCase())}
            </a>
          </li>
        ))}
      </ul>
    </nav>
  )
}
