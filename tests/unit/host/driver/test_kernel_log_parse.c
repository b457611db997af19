#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "host/driver/kernel_log_parse.h"

#define ANY NOT_AN_INSTANCE

static const struct {
    const char *text;
    const char *bus_id;
    uint64_t xid;
    uint32_t gi, ci;
    pid_t pid;
} lines[] = {
    { "4,9,1,-;NVRM: Xid (PCI:0000:05:00): 79, pid='<unknown>', name=<unknown>, GPU has fallen off "
      "the bus.",
      "00000000:05:00.0", 79, ANY, ANY, 0 },
    { "4,9,1,-;NVRM: Xid (PCI:0000:01:00 GPU-I:05): 94, pid=7194, Contained: CE User Channel",
      "00000000:01:00.0", 94, 5, ANY, 7194 },
    { "4,9,1,-,caller=T12;NVRM: Xid (PCI:0000:b1:00 GPU-I:13 GPU-CI:01): 31, pid='4711', "
      "name=a, pid=1",
      "00000000:B1:00.0", 31, 13, 1, 4711 },
    { "4,9,1,-;NVRM: Xid (0000:03:00): 14, Channel 00000001", "00000000:03:00.0", 14, ANY, ANY, 0 },
    { "4,9,1,-;NVRM: Xid (PCI:0018:01:00): 149, NETIR_LINK_EVT Fatal XC0 i0 Link 08 (0x1)",
      "00000018:01:00.0", 149, ANY, ANY, 0 },
    { "4,9,1,-;NVRM: Xid (PCI:0000:3b:00.0): 63, Row Remapper", "00000000:3B:00.0", 63, ANY, ANY,
      0 },
    { "4,9,1,-;NVRM: Xid (PCI:0000:3b:00): 64", "00000000:3B:00.0", 64, ANY, ANY, 0 },
    { "4,9,1,-;NVRM: GPU 0000:18:00.0: GPU has fallen off the bus.", "00000000:18:00.0", 79, ANY,
      ANY, 0 },
};

static void every_form_of_a_fault_is_read(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) {
        struct driver_event ev;
        if (!kernel_line_fault(lines[i].text, &ev))
            fail_msg("not read: %s", lines[i].text);
        assert_string_equal(ev.bus_id, lines[i].bus_id);
        assert_int_equal(ev.xid, lines[i].xid);
        assert_int_equal(ev.gi, lines[i].gi);
        assert_int_equal(ev.ci, lines[i].ci);
        assert_int_equal(ev.pid, lines[i].pid);
        assert_string_equal(ev.uuid, "");
    }
}

static void other_lines_are_not_faults(void **state)
{
    (void)state;
    static const char *const others[] = {
        "",
        "NVRM: Xid (PCI:0000:05:00): 79, x",                      /* no record header */
        "4,9,1,-;python[7]: NVRM: Xid (PCI:0000:05:00): 79, x",   /* quoted by another source */
        "12,9,1,-;NVRM: Xid (PCI:0000:05:00): 79, x",             /* written from user space */
        "4,9,1,-;NVRM: GPU at PCI:0000:3b:00: GPU-b850f46d-d5ea", /* only identifies the GPU */
        "4,9,1,-;NVRM: GPU 0000:18:00.0: RmInitAdapter failed!",  /* a different error */
        "4,9,1,-;NVRM: Xid (PCI:0000:05:00): , x",                /* no number */
        "4,9,1,-;NVRM: Xid (PCI:0000:05:00): 99999999999999999999, x",
        "4,9,1,-;NVRM: Xid (PCI:0000:05:00 GPU-I:): 79, x",
        "4,9,1,-;NVRM: Xid (PCI:0000:1ff:00): 79, x", /* invalid bus number */
        " SUBSYSTEM=pci",
    };
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        struct driver_event ev;
        if (kernel_line_fault(others[i], &ev))
            fail_msg("taken for a fault: %s", others[i]);
    }
}

static void records_have_sequence_numbers(void **state)
{
    (void)state;
    uint64_t n = 0;
    assert_true(kernel_line_sequence("6,1203,98765432,-;usb 1-1: new device", &n));
    assert_int_equal(n, 1203);
    assert_false(kernel_line_sequence(" DEVICE=+usb:1-1", &n));
    assert_false(kernel_line_sequence("6;x", &n));
}

static void severity_and_switch_errors_are_read(void **state)
{
    static const struct {
        const char *line;
        uint64_t number;
        enum event_severity severity;
        bool nvswitch;
    } cases[] = {
        { "4,1,1,-;NVRM: Xid (PCI:0000:07:00): 145, RLW_RXPIPE Nonfatal XC0", 145, EVENT_NONFATAL,
          false },
        { "4,1,1,-;NVRM: Xid (PCI:0000:07:00): 149, pid=7, name=a Nonfatal, NETIR Fatal XC0", 149,
          EVENT_ERROR, false },
        { "3,1,1,-;nvidia-nvswitch3: SXid (PCI:0000:05:00.0): 12028, Non-fatal, Link 32", 12028,
          EVENT_NONFATAL, true },
        { "3,1,1,-;nvidia-nvswitch1: SXid (PCI:0000:05:00.0): 20034, Fatal, Link 12", 20034,
          EVENT_ERROR, true },
    };
    struct driver_event ev;
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_true(kernel_line_fault(cases[i].line, &ev));
        assert_int_equal(ev.xid, cases[i].number);
        assert_int_equal(ev.severity, cases[i].severity);
        assert_int_equal(ev.nvswitch, cases[i].nvswitch);
    }
    assert_false(kernel_line_fault(
        "3,1,1,-;nvidia-nvswitch3: SXid (PCI:0000:05:00.0): 12028, Data {0x0}", &ev));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_form_of_a_fault_is_read),
        cmocka_unit_test(severity_and_switch_errors_are_read),
        cmocka_unit_test(other_lines_are_not_faults),
        cmocka_unit_test(records_have_sequence_numbers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
