/**
 * Mutants of the pools model. Each removes one rule of docs/internals/special-cases.md §6 or of the sections after
 * it.
 */

export const MUTANTS = {
  "one-read": "a reading of several pools is believed without a second one",
  "put-unfenced": "a PUT does not fence the other pools",
  "removal-unfenced": "a removal does not fence the other pools",
  "patch-unfenced": "a change of tags does not fence the other pools",
  "copy-unfenced": "the mover's copy does not fence the other pools",
  "half-fence": "half of a set is fenced, so that a resolver can still finish a put",
  "few-roll-forward": "a resolver finishes a patch or a removal that few drives have, in spite of a fence",
  "fence-compares-stamp": "the fence compares the stamp, which drives forget",
  "shown-goes-first": "a removal takes the shown copy while a shadowed one is left",
  "list-without-removals": "a page of a listing does not ask for removals",
  "copy-of-shadowed": "the mover copies what the giving pool has, shown or not",
  "copy-of-old-metadata": "a copy takes the metadata that were read before the data were staged",
  "copy-without-stamp": "a copy keeps the stamp of its source",
  "drop-unconditional": "the drop that follows a copy does not require the source to be as the copy fenced it",
  "no-seal": "a pool is called drained without a seal",
  "keys-before-uploads": "the proof of a drain checks keys first and uploads second",
  "open-early": "a pool takes keys before every node reads it",
  "open-during-requests": "a pool takes keys while requests that do not read it are in flight",
  "mark-beside-copies": "a version is marked although another pool holds a shadowed copy",
  "mark-unfenced": "a key is marked without a fence in the other pools",
  "mark-stays": "a version goes to another pool while the mark stands",
} as const;
export type Mutant = keyof typeof MUTANTS;

/** A seed that fails with the bug and passes without it. `make test SUITE=model-pools MUTANT=all` finds them again. */
export const CAUGHT_BY: Readonly<Record<Mutant, number>> = {
  "one-read": 21,
  "put-unfenced": 6,
  "removal-unfenced": 411,
  "patch-unfenced": 1518,
  "copy-unfenced": 25,
  "half-fence": 1,
  "few-roll-forward": 283,
  "fence-compares-stamp": 317,
  "shown-goes-first": 16,
  "list-without-removals": 187,
  "copy-of-shadowed": 6,
  "copy-of-old-metadata": 93,
  "copy-without-stamp": 39,
  "drop-unconditional": 4733,
  "no-seal": 270,
  "keys-before-uploads": 433,
  "open-early": 639,
  "open-during-requests": 2164,
  "mark-beside-copies": 1,
  "mark-unfenced": 33,
  "mark-stays": 1,
};
