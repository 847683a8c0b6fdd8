/** What a feature adds to the group coordinator. */
export type GroupFeature = object
