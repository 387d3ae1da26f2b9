# Prints the Makefile's groups ("##@ title") and targets ("name: … ## text"), wrapped for a terminal.
/^##@ / { printf "%s%s\n", groups++ ? "\n" : "", substr($0, 5) }

/^[a-z0-9-]+:.*## / {
  line = sprintf("  %-16s", substr($1, 1, length($1) - 1))
  count = split(substr($0, index($0, "## ") + 3), words, " ")
  for (i = 1; i <= count; i++) {
    if (length(line) + length(words[i]) >= 100) {
      print line
      line = sprintf("  %-16s", "")
    }
    line = line " " words[i]
  }
  print line
}
