/** The console's entry point. It authenticates the user, then renders the layout with the page that the URL selects. */
import { effect, signal } from '@preact/signals'
import { render, type VNode } from 'preact'
import { useEffect, useRef } from 'preact/hooks'
import type { NodeView } from '../protocol/http/core/views.ts'
import { apiErrorOf, accessError, logIn, logOut, node } from './api.ts'
import { Access } from './pages/access.tsx'
import { Broker } from './pages/broker.tsx'
import { Brokers } from './pages/brokers.tsx'
import { Connectors } from '../features/postgres/console/connectors.tsx'
import { Login } from './pages/login.tsx'
import { Group } from './pages/group.tsx'
import { Groups } from './pages/groups.tsx'
import { Jobs } from '../features/queues/console/jobs.tsx'
import { Mirrors } from '../features/mirrors/console/mirrors.tsx'
import { Overview } from './pages/overview.tsx'
import { Queues } from '../features/queues/console/queues.tsx'
import { Quorum } from './pages/quorum.tsx'
import { Schedule } from '../features/queues/console/schedule.tsx'
import { Schedules } from '../features/queues/console/schedules.tsx'
import { Clients } from './pages/clients.tsx'
import { Schemas } from '../features/schemas/console/schemas.tsx'
import { Streams } from '../features/streams/console/streams.tsx'
import { Subject } from '../features/schemas/console/subject.tsx'
import { TieredStorage } from './pages/storage.tsx'
import { IcebergTable } from '../features/tables/console/table.tsx'
import { Tables } from '../features/tables/console/tables.tsx'
import { Topic } from './pages/topic.tsx'
import { Topics } from './pages/topics.tsx'
import { Transactions } from './pages/transactions.tsx'
import { Why } from './pages/why.tsx'
import { Choice, PageHeader } from './components/basics.tsx'
import { Changes } from './components/change.tsx'
import { Menu } from './components/menu.tsx'
import { NodeWarning } from './components/node-warning.tsx'
import { escapeControls } from './format.ts'
import { route } from './route.ts'

/** The pages in menu order, keyed by the first segment of their route. Each receives the remaining segments. */
const pages: Readonly<Record<string, (name?: string, tab?: string) => VNode>> = {
  overview: () => <Overview />,
  topics: (name, tab) =>
    name === undefined ? <Topics /> : <Topic key={name} name={name} tab={tab} />,
  schemas: (name, tab) =>
    name === undefined ? <Schemas /> : <Subject key={name} name={name} tab={tab} />,
  tables: (name) => (name === undefined ? <Tables /> : <IcebergTable key={name} name={name} />),
  groups: (name) => (name === undefined ? <Groups /> : <Group key={name} name={name} />),
  queues: (name, group) =>
    name === undefined || group === undefined ? (
      <Queues name={name} />
    ) : (
      <Jobs key={`${name}/${group}`} topic={name} group={group} />
    ),
  schedules: (topic, name) =>
    topic === undefined || name === undefined ? (
      <Schedules />
    ) : (
      <Schedule key={`${topic}/${name}`} topic={topic} name={name} />
    ),
  streams: () => <Streams />,
  connectors: () => <Connectors />,
  transactions: () => <Transactions />,
  clients: () => <Clients />,
  brokers: (name, tab) =>
    name === undefined ? <Brokers /> : <Broker key={name} name={name} tab={tab} />,
  quorum: () => <Quorum />,
  mirrors: () => <Mirrors />,
  storage: () => <TieredStorage />,
  why: () => <Why />,
  access: () => <Access />,
}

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
  const names = info.roles.includes('broker') ? Object.keys(pages) : ['quorum']
  const [current = names[0] ?? '', name, tab] = route.value.segments
  const page = names.includes(current) ? pages[current] : undefined
  const main = useRef<HTMLElement>(null)
  // Move the focus to the new page, so that screen readers and the keyboard continue there and not in the menu.
  useEffect(() => {
    main.current?.focus({ preventScroll: true })
    scrollTo(0, 0)
  }, [current, name])
  return (
    <div class="frame">
      <Menu names={names} current={current}>
        {logo}
      </Menu>
      <main ref={main} tabIndex={-1}>
        <NodeWarning isOverview={current === 'overview'} />
        {page?.(name, tab) ?? <PageHeader title="Page not found" />}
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
render(<Console />, document.body)
