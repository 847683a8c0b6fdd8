/** What a feature adds to the controller. */
export type ControllerFeature = object
