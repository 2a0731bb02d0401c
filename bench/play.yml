# The state that `skep up` brings a node to, as a play: made where it is missing, checked where it is there.
#
# The inventory gives `ansible_host`, the address that a node advertises, and `role`, manager or worker; `packages` and
# `modules` come with it, because what skep sees to depends on the kernel. The first host is the one that the swarm is
# made on.
- name: The state that skep up brings a node to
  hosts: all
  gather_facts: true
  gather_subset: ["!all", "min"]
  any_errors_fatal: true
  vars:
    first: "{{ groups['all'] | first }}"
    in_swarm: ["active", "locked", "error"]
    absent:
      - /etc/apt/apt.conf.d/51skep-engine
      - /etc/apt/apt.conf.d/95skep-proxy
      - /etc/systemd/system/docker.service.d/10-skep-proxy.conf
      - /etc/exports.d/skep.exports
  tasks:
    - name: Machine IDs are of one machine each
      ansible.builtin.assert:
        that: >-
          groups['all'] | map('extract', hostvars, ['ansible_facts', 'machine_id']) | unique | length
          == groups['all'] | length
        quiet: true
      run_once: true

    - name: Packages
      ansible.builtin.apt:
        name: "{{ packages }}"
        state: present
        install_recommends: false
        update_cache: true
        cache_valid_time: 86400

    - name: Files that nobody asked for
      ansible.builtin.file:
        path: "{{ item }}"
        state: absent
      loop: "{{ absent }}"
      loop_control: {label: "{{ item }}"}

    - name: Options of the engine
      ansible.builtin.command: cat /etc/docker/daemon.json
      register: daemon
      changed_when: false
      failed_when: daemon.rc not in [0, 1]

    - name: No option keeps the engine out of a swarm
      ansible.builtin.assert:
        that: not ((daemon.stdout | default('{}', true) | from_json)['live-restore'] | default(false))
        quiet: true

    - name: Modules at boot
      ansible.builtin.copy:
        dest: "/etc/modules-load.d/skep-{{ item }}.conf"
        content: "# Written by skep.\n{{ item }}\n"
        mode: "0644"
      loop: "{{ modules }}"

    - name: Modules now
      ansible.builtin.shell: test -e /sys/module/{{ item }} || { modprobe {{ item }} && echo loaded; }
      register: loaded
      changed_when: "'loaded' in loaded.stdout"
      loop: "{{ modules }}"

    - name: Forwarding now
      ansible.builtin.shell: test "$(cat /proc/sys/net/ipv4/ip_forward)" = 1 || sysctl -w net.ipv4.ip_forward=1
      register: forwarding
      changed_when: forwarding.stdout != ""

    - name: The engine runs, now and after each boot
      ansible.builtin.systemd_service:
        name: docker.service
        enabled: true
        state: started

    - name: The engine's word on the swarm
      ansible.builtin.command: docker info --format {{ '{{json .Swarm}}' | quote }}
      register: swarm
      changed_when: false

    - name: A swarm, on the first node
      ansible.builtin.command: docker swarm init --advertise-addr {{ ansible_host }}
      when: inventory_hostname == first and (swarm.stdout | from_json).LocalNodeState == 'inactive'

    - name: What newcomers need
      ansible.builtin.command: docker swarm join-token --quiet {{ role }}
      delegate_to: "{{ first }}"
      register: token
      changed_when: false
      no_log: true
      when: inventory_hostname != first and (swarm.stdout | from_json).LocalNodeState == 'inactive'

    - name: Every other node joins
      ansible.builtin.command: >-
        docker swarm join --advertise-addr {{ ansible_host }} --token {{ token.stdout }}
        {{ hostvars[first].ansible_host }}:2377
      throttle: 1
      no_log: true
      when: inventory_hostname != first and (swarm.stdout | from_json).LocalNodeState == 'inactive'

    - name: The engine's word once more, where it has changed
      ansible.builtin.command: docker info --format {{ '{{json .Swarm}}' | quote }}
      register: joined
      changed_when: false
      when: (swarm.stdout | from_json).LocalNodeState == 'inactive'

    - name: Every node is in this swarm, at its address, with its role
      ansible.builtin.assert:
        that:
          - here.LocalNodeState == 'active'
          - here.NodeAddr == ansible_host
          - here.ControlAvailable == (role == 'manager')
          - not here.ControlAvailable or here.Cluster.ID == there.Cluster.ID
          - here.NodeID in (there.RemoteManagers | map(attribute='NodeID')) or role == 'worker'
        quiet: true
      vars:
        here: "{{ (joined if joined is not skipped else swarm).stdout | from_json }}"
        there: >-
          {{ (hostvars[first].joined if hostvars[first].joined is not skipped else hostvars[first].swarm).stdout
          | from_json }}

    - name: The record of every node
      ansible.builtin.command: docker node inspect {{ here.NodeID }} --format {{ '{{json .}}' | quote }}
      delegate_to: "{{ inventory_hostname if role == 'manager' else first }}"
      register: record
      changed_when: false
      vars:
        here: "{{ (joined if joined is not skipped else swarm).stdout | from_json }}"

    - name: The name that the inventory has for it
      ansible.builtin.command: >-
        docker node update --label-add skep.node={{ inventory_hostname }} {{ (record.stdout | from_json).ID }}
      delegate_to: "{{ inventory_hostname if role == 'manager' else first }}"
      when: (record.stdout | from_json).Spec.Labels['skep.node'] | default('') != inventory_hostname

    - name: Every node is ready
      ansible.builtin.assert:
        that: (record.stdout | from_json).Status.State == 'ready'
        quiet: true
