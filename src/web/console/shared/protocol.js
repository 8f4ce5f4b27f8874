// The versions of the cluster's protocol that the console tells apart.

export const PROTOCOL_OF_NEW_CLUSTERS = 10;
export const PROTOCOL_ORIGINS = 12;
export const PROTOCOL_RELATIONS = 15;
export const PROTOCOL_WHOLE_CHANGES = 16;
