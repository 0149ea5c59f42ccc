blank_issues_enabled: true
contact_links:
- name: Security
  url: https://github.com/etcdinit/etcdinit/security/advisories/new
  about: Report a vulnerability in private
- name: Exit statuses
  url: https://github.com/etcdinit/etcdinit/blob/main/docs/troubleshooting.md
  about: What each status means and what to do
