/** The console's entry point. It authenticates the user, then renders the layout with the page that the URL selects. */
import { effect, signal } from '@preact/signals'
import { render, type VNode, type ComponentChildren } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { NodeView } from '../protocol/http/core/views.ts'
import { apiErrorOf, accessError, logIn, logOut, node } from './api.ts'
import { Access } from './pages/access.tsx'
import { Broker } from './pages/broker.tsx'
import { Brokers } from './pages/brokers.tsx'
import { Login } from './pages/login.tsx'
import { Group } from './pages/group.tsx'
import { Groups } from './pages/groups.tsx'
import { Overview } from './pages/overview.tsx'
import { Quorum } from './pages/quorum.tsx'
import { Clients } from './pages/clients.tsx'
import { Topic } from './pages/topic.tsx'
import { Topics } from './pages/topics.tsx'
import { Transactions } from './pages/transactions.tsx'
import { Why } from './pages/why.tsx'
import { Choice, PageHeader } from './components/basics.tsx'
import { Changes } from './components/change.tsx'
import { StaleWarning } from './components/stale-warning.tsx'
import { escapeControls } from './format.ts'
import { route, link } from './route.ts'
import { consoleFeatures } from '../features/console.tsx'
import { Features, type Page } from './console-feature.ts'

const corePages: readonly Page[] = [
  {
    name: 'overview',
    icon: 'M4 4h7v9H4zM15 4h5v5h-5zM15 13h5v7h-5zM4 17h7v3H4z',
    render: () => <Overview />,
  },
  {
    name: 'topics',
    icon: 'M12 3l9 5-9 5-9-5zM3 12.5l9 5 9-5M3 16.5l9 5 9-5',
    render: (name, tab) =>
      name === undefined ? <Topics /> : <Topic key={name} name={name} tab={tab} />,
  },
  {
    name: 'groups',
    icon: 'M9 4a3.5 3.5 0 100 7 3.5 3.5 0 000-7M3 20c0-7 12-7 12 0M16 5c3 1 3 5 0 6M18 15c2 1 3 3 3 5',
    render: (name) => (name === undefined ? <Groups /> : <Group key={name} name={name} />),
  },
  {
    name: 'transactions',
    icon: 'M4 8h16M16 4l4 4-4 4M20 16H4M8 12l-4 4 4 4',
    render: () => <Transactions />,
  },
  {
    name: 'clients',
    render: () => <Clients />,
  },
  {
    name: 'brokers',
    icon: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01',
    render: (name, tab) =>
      name === undefined ? <Brokers /> : <Broker key={name} name={name} tab={tab} />,
  },
  {
    name: 'quorum',
    icon: 'M9.5 3h5v5h-5zM3 16h5v5H3zM16 16h5v5h-5zM10.5 8l-5 8M13.5 8l5 8M8 18.5h8',
    render: () => <Quorum />,
  },
  {
    name: 'why',
    label: 'Events',
    icon: 'M3 12h4l3-8 4 16 3-8h4',
    render: () => <Why />,
  },
  {
    name: 'access',
    icon: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4',
    render: () => <Access />,
  },
]
const featurePages = consoleFeatures.flatMap((feature) => feature.pages)
/** All pages, in menu order. */
const pages = corePages.flatMap((page) => [
  ...featurePages.filter(({ before }) => before === page.name),
  page,
])

const theme = signal(localStorage.getItem('theme') ?? 'auto')

const logo = (
  <span class="logo">
    <svg viewBox="0 0 24 24" aria-hidden="true">
      <path d="M2 6q5-4 10 0t10 0M2 12q5-4 10 0t10 0M2 18q5-4 10 0t10 0" />
    </svg>
    Sluice
  </span>
)

function Console(): VNode | null {
  if (accessError.value !== undefined) return <Login error={accessError.value}>{logo}</Login>
  return node.value === undefined ? null : <Frame info={node.value} />
}

function Frame({ info }: { readonly info: NodeView }): VNode {
  const shown = pages.filter((each) => info.roles.includes('broker') || each.name === 'quorum')
  const [current = shown[0]?.name ?? '', name, tab] = route.value.segments
  const page = shown.find((each) => each.name === current)
  const main = useRef<HTMLElement>(null)
  // Move the focus to the new page, so that screen readers and the keyboard continue there and not in the menu.
  useEffect(() => {
    main.current?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [current, name])
  return (
    <div class="frame">
      <Menu pages={shown} current={current}>
        {logo}
      </Menu>
      <main ref={main} tabIndex={-1}>
        <StaleWarning isOverview={current === 'overview'} />
        {page?.render(name, tab) ?? <PageHeader title="Page not found" />}
      </main>
      <footer>
        <span>
          Node {info.nodeId}
          {!info.allowsChanges && ', read-only'} · <a href="api/v1/openapi.json">API</a>
        </span>
        {info.requiresCredentials && (
          <span>
            {escapeControls(info.principal)}{' '}
            <button
              type="button"
              onClick={() => {
                logOut().catch(reportError)
              }}
            >
              Log out
            </button>
          </span>
        )}
        <Choice
          label="Theme"
          options={{ auto: 'Auto', light: 'Light', dark: 'Dark' }}
          value={theme.value}
          choose={(value) => (theme.value = value)}
        />
      </footer>
      <Changes />
    </div>
  )
}

/** The menu of pages. On a narrow screen it is one row that scrolls. */
function Menu(props: {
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

/**
 * Logs in from the URL fragment, and removes the secret from the address bar. A link that a node prints has a one-time
 * key, and a link from `sluice console` has a session token.
 */
function logInFromUrl(): void {
  const [, kind, secret = ''] = /^#(key|session)=([\w-]+)$/.exec(location.hash) ?? []
  if (kind !== undefined) history.replaceState(null, '', '#/')
  else if (node.value !== undefined) return
  // If the link was already used, fall back to the browser's existing session.
  const loggedIn =
    kind === undefined ? logIn() : logIn(`${kind} ${secret}`).catch(async () => logIn())
  loggedIn.catch((cause: unknown) => {
    accessError.value = apiErrorOf(cause)
    if (accessError.value.status === 0 || accessError.value.status >= 500)
      setTimeout(logInFromUrl, 2000)
  })
}

effect(() => {
  document.documentElement.dataset['theme'] = theme.value
  localStorage.setItem('theme', theme.value)
})
addEventListener('keydown', (event) => {
  const isTyping =
    event.target instanceof Element &&
    event.target.closest('input, textarea, select, dialog') !== null
  const finder = document.querySelector<HTMLElement>('.finder')
  if (event.key !== '/' || isTyping || finder === null) return
  event.preventDefault()
  finder.focus()
})
addEventListener('hashchange', logInFromUrl)
logInFromUrl()
document.body.replaceChildren()
render(
  <Features.Provider value={consoleFeatures}>
    <Console />
  </Features.Provider>,
  document.body,
)
