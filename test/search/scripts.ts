/** Scripts that must pass. Each one once failed, or fails without a rule that test/sim/planted can remove. */

export const SCRIPTS: Readonly<Record<string, string>> = {
  // ---- a writer learns its outcome

  "a put that was rolled back is not acknowledged, on four drives": `2+2
    put-if commit1=.tt. fence1=...h
    put-if drive=1 rest=...x
    tag
    resume`,
  "a put that was rolled back is not acknowledged, on sixteen drives": `12+4
    put-if commit1=........tttttttt fence1=h...............
    put-if drive=9 rest=x...............
    tag
    resume`,
  "a put that was read and deleted is not repeated after a drive has forgotten it": `2+2
    put
    put commit1=..hh
    resolve rest=...x settle1=..xx
    remove rest=..x.
    resolve
    forget drive=1
    resume`,
  "a put that was read and deleted is not repeated on eight drives": `4+4
    put
    put commit1=....hhhh
    resolve rest=.....xxx settle1=...xxxxx
    remove commit1=...xx...
    resolve
    resume`,
  "a removal by id does not take two objects": `2+2
    put
    remove commit1=..hh
    resolve rest=...x settle1=..xx
    put rest=..x.
    resolve
    resume`,
  "a plain removal does not take two objects": `4+2
    put
    remove-plainly commit1=..xxxx rollBack1=hh....
    resolve rest=....xx settle1=xx..xx
    put rest=xx....
    resolve
    resume`,
  "a conditional removal that took effect is not refused, on four drives": `2+2
    put
    remove-if commit1=..hh
    resolve rest=...x settle1=..xx
    put rest=..x.
    resolve
    resume`,
  "a conditional removal that took effect is not refused, on sixteen drives": `12+4
    put
    remove-if commit1=........hhhhhhhh
    resolve rest=............xxxx settle1=........xxxxxxxx
    put rest=........xxxx....
    resolve
    resume`,
  "a late precommit does not count on a drive that settled a replaced write": `4+2 hosts=6
    put-if commit1=....tt fence1=....xx precommit1=...h..
    resolve rollBack1=...x..
    put-if drive=5 rest=...x..
    resolve
    resume`,
  "a writer does not take a roll-forward for a settle": `3+3
    put
    tag commit1=..tttt fence1=....xx commit2=..h... settle1=xxxxxx
    resolve fence1=....xx rollForward2=...t..
    resume settle1=xxxxxx
    resolve`,
  "a writer rolls an unread drive forward with the metadata of a holder": `2+2
    put
    tag rest=...x
    tag pick=1 read1=...x rest=..t.`,

  // ---- conditions

  "a conditional put and a conditional removal do not both succeed": `4+4
    put rest=.....xxx
    remove-if commit1=..xxx..h
    fence rest=xx...xxx
    put-if drive=2 commit1=.......x
    resume`,
  "a drive that has accepted a removal does not vouch for the version": `3+2
    put rest=..x..
    remove-if commit1=hx..x
    fence rest=x.xx.
    remove-if drive=1 commit1=x....
    resume`,
  "a conditional put meets a removal of several versions that takes effect in part": `2+1
    put rest=.x.
    put-version rest=.x.
    remove-several commit1=.hh
    put-if drive=2 commit1=x..
    resolve
    resume`,

  // ---- readers

  "a reader does not count a roll-forward that the writer's rollback undercuts": `3+3
    put
    tag commit1=...xxx rollBack1=hhh...
    resolve rest=x....x rollForward2=....t.
    resume`,
  "a reader looks again before it disregards the newest write": `2+2
    put
    put rest=x... settle1=xxxx
    get read2=...h
    remove drive=1 settle1=...f
    resume`,
};
