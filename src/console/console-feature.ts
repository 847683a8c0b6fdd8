/**
 * What a feature adds to the console. `main.tsx` provides the list in `features/console.tsx` as a context, because the
 * pages of features import the shared pages and components.
 */
import { createContext, type FunctionComponent, type VNode } from 'preact'
import { useContext } from 'preact/hooks'
import type { GroupView, TopicView } from '../protocol/http/core/views.ts'
import type { QueryResult } from './use-query.ts'

export interface ConsoleFeature {
  readonly pages: readonly FeaturePage[]
  /** They appear before the settings of a topic. */
  readonly topicTabs?: readonly TopicTab[]
  /** An item in the header of a group's page. */
  readonly groupDetail?: (group: GroupView) => VNode | undefined
  /** The part of a group's page above its lag. */
  readonly GroupSection?: FunctionComponent<{ readonly group: GroupView }>
  /** At most one feature has this. */
  readonly schemas?: RecordSchemas
}

/** A page and its menu entry. */
export interface Page {
  /** The first segment of the route. */
  readonly name: string
  /** Default: the name, capitalized. */
  readonly label?: string
  /** An SVG path in a square of 24. Default: a square. */
  readonly icon?: string
  /** Receives the remaining segments of the route. */
  readonly render: (name?: string, tab?: string) => VNode
}

interface FeaturePage extends Page {
  /** The page of `main.tsx` that it precedes in the menu. */
  readonly before: 'groups' | 'transactions' | 'why'
}

export interface TopicTab {
  /** The last segment of the route. */
  readonly name: string
  readonly label: string
  /** The tab is hidden unless `http.records.enable` is set. */
  readonly showsRecords?: true
  readonly render: (topic: TopicView) => VNode
}

/** A schema with which a form can encode a key or value. */
export interface SchemaChoice {
  readonly id: number
  readonly label: string
  /** It defines several message types, as Protobuf does. */
  readonly hasMessages: boolean
}

/** The schemas of a topic, oldest first. */
export type SchemaChoices = Readonly<Record<'key' | 'value', readonly SchemaChoice[]>>

/** What the views and forms of records need to know about schemas. */
export interface RecordSchemas {
  /** Names the schema of a decoded key or value. */
  readonly Badge: FunctionComponent<{ readonly id: number; readonly subject: string }>
  /** A hook that polls like `useQuery`. */
  readonly useChoices: (topic: string, everyMs: number) => QueryResult<SchemaChoices>
  readonly loadChoices: (topic: string) => Promise<SchemaChoices>
}

const noChoices: SchemaChoices = { key: [], value: [] }
const noSchemas: RecordSchemas = {
  Badge: () => null,
  useChoices: () => ({ value: noChoices }),
  loadChoices: async () => Promise.resolve(noChoices),
}

export const Features = createContext<readonly ConsoleFeature[]>([])

export function useSchemas(): RecordSchemas {
  return useContext(Features).find(({ schemas }) => schemas !== undefined)?.schemas ?? noSchemas
}
